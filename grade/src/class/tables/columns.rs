//! The kinds of column in a roster or a table of submission times. Each kind has several accepted headers, because
//! people and platforms name columns differently.
//!
//! To accept another header, add it to [`Column::spellings`] and to the table in `CLASS.md`. To add a column:
//!
//! 1. Add a variant with its spellings.
//! 2. If staff write the column, list it in `roster::read` or `times::read`, and read it with `Table::value`. The parser
//!    then checks for duplicate headers and damaged cells. Read a column that platforms fill in with `Table::cell`.
//! 3. If a misspelt header could silently change a grade, add it to [`Column::usual`].

use crate::files::text;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Column {
    Student,
    FirstName,
    LastName,
    Login,
    Github,
    /// PrairieLearn's user name, which looks like an email address.
    Uid,
    Email,
    /// The student number assigned by the school.
    Number,
    /// A name that only helps with matching; see [`Column::is_recent`].
    Likeness,
    Alias,
    CanvasId,
    /// Moodle's participant identifier, such as `Participant 7001`.
    Participant,
    /// The submission's id on Gradescope or PrairieLearn.
    SubmissionId,
    Group,
    ExtraDays,
    Submission,
    Time,
    Date,
    /// The student's own deadline.
    Due,
    /// How long after the student's deadline the work was submitted, such as `39:01:00`.
    Lateness,
    /// Whether the submission is late.
    Late,
    /// The percentage of credit that PrairieLearn gives the submission. It is below 100 after the student's deadline.
    Credit,

    // `Table::cell` and `statements` read the rest.
    /// Whether the person is a student or a member of staff.
    Role,
    Section,
    /// The submission's status, which on Moodle includes its lateness and any extension.
    Status,
    SubmissionStatus,
    /// The status of either the submission or the student's enrolment.
    AnyStatus,
    Excused,
    /// Whether the platform lets the student receive a grade.
    Eligibility,
    /// A grade that importing scores does not change.
    ReadOnlyGrade,
    /// A grade that staff have added.
    OwnGrade,
    MaximumGrade,
    /// The repository on GitHub Classroom.
    Repository,
}

impl Column {
    /// Returns the accepted headers, normalized with [`text::key`], in order of preference.
    pub(crate) fn spellings(self) -> &'static str {
        match self {
            Column::Student => {
                "student students studentname fullname rosteridentifier name 学生 姓名 学生姓名 真实姓名"
            }
            Column::FirstName => "firstname givenname",
            Column::LastName => "lastname surname familyname",
            Column::Login => "username login sisloginid loginid netid user 用户名",
            Column::Github => "githubusername github",
            Column::Uid => "uid",
            Column::Email => "emailaddress email mail 邮箱 电子邮箱 电子邮件",
            Column::Number => {
                "studentid studentnumber sid sisuserid idnumber orgdefinedid uin 学号 \
                 studentno 学号工号 工号学号 学工号 学生学号 學號"
            }
            Column::Likeness => "",
            Column::Alias => "alias aliases 别名",
            // In a table that also has `canvas_user_id`, `user_id` is the school's student number.
            Column::CanvasId => "canvasuserid canvasid id userid",
            Column::Participant => "identifier",
            Column::SubmissionId => "submissionid",
            Column::Group => "group groupname team teamname 小组",
            Column::ExtraDays => "extradays extraday extensiondays 延期天数",
            Column::Submission => {
                "submission submissions submissionname filename file folder studentrepositoryname"
            }
            Column::Time => {
                "time times submissiontime lastmodifiedsubmission submittedat timesubmitted timestamp datetime \
                 submissiontimestamp submitted createdat received 提交时间 时间 上交时间"
            }
            Column::Date => "date submissiondate datesubmitted submitteddate 日期",
            Column::Due => {
                "due duedate dueat cachedduedate deadline extensionduedate extendedduedate extendeddeadline \
                 extendeduntil extensionuntil 截止时间 截止日期"
            }
            Column::Lateness => "latenesshms lateness",
            Column::Late => "late islate 迟交",
            Column::Credit => "credit",
            Column::Role => "role",
            Column::Section => "section",
            Column::Status => "status",
            Column::SubmissionStatus => "submissionstatus",
            Column::AnyStatus => "状态 提交状态",
            Column::Excused => "excused exempt",
            Column::Eligibility => "availability gradecanbechanged",
            Column::ReadOnlyGrade => "totalscore pointsawarded",
            Column::OwnGrade => "grade score 分数 成绩",
            Column::MaximumGrade => "maximumgrade",
            Column::Repository => "studentrepositoryname",
        }
    }

    /// Returns `true` if this column can supply a student's name in the gradebook.
    pub(crate) fn identifies(self) -> bool {
        use Column::{
            Alias, CanvasId, Email, FirstName, Github, LastName, Login, Number, Student, Uid,
        };
        [Student, FirstName, LastName, Login, Github, Uid, Email, Number, Alias, CanvasId]
            .contains(&self)
    }

    /// Returns the rank of a normalized header among this column's spellings (0 is best), or `None` if it does not
    /// match.
    pub(crate) fn rank(self, key: &str) -> Option<usize> {
        self.spellings().split_whitespace().position(|spelling| spelling == key)
    }

    /// Returns `true` for a header that could identify a student, but that releases up to ffd3818b ignored. In a table
    /// that worked then, it must not change the names and ids under which scores are exported.
    pub(crate) fn is_recent(self, key: &str) -> bool {
        /// Never add to this list.
        const ORIGINAL: &str = "student students studentname fullname rosteridentifier name identifier 学生 姓名 \
            firstname givenname lastname surname familyname username login sisloginid loginid netid user \
            githubusername github uid emailaddress email mail 邮箱 studentid studentnumber sid sisuserid idnumber \
            orgdefinedid uin 学号 alias aliases 别名 canvasuserid canvasid id userid";
        self.identifies() && ORIGINAL.split_whitespace().all(|header| header != key)
    }

    /// Returns the canonical header for this kind of column, or `None` if it has none. A kind has a canonical header
    /// only if it can silently change a grade. A table uses at most one column of each such kind.
    pub(crate) fn usual(self) -> Option<&'static str> {
        match self {
            Column::Alias => Some("alias"),
            Column::ExtraDays => Some("extra_days"),
            Column::Submission => Some("submission"),
            Column::Time => Some("time"),
            _ => None,
        }
    }

    /// Returns this column's canonical header if `key` looks like a misspelling of that header. `key` is a normalized
    /// header that was not recognized.
    pub(crate) fn misspelt_as(self, key: &str) -> Option<&'static str> {
        let usual = self.usual().or((self == Column::Student).then_some("student"))?;
        let mistakes = if usual.len() <= 5 { 1 } else { 2 };
        let distance = || strsim::damerau_levenshtein(key, &text::key(usual));
        (key.len() <= 2 * usual.len() && distance() <= mistakes).then_some(usual)
    }
}

/// Returns `true` if a header may be a synonym for `extra_days`.
pub(crate) fn suggests_extension(header: &str) -> bool {
    let key = text::key(header);
    let is_about_days = ["day", "hour"].iter().any(|unit| key.contains(unit))
        && ["extra", "late", "slip", "grace", "free", "add"].iter().any(|word| key.contains(word));
    let is_extension =
        key.contains("exten") || key.contains("延期") || ["extra", "days"].contains(&&*key);
    is_about_days || is_extension
}

/// Returns `true` if an unrecognized header may be about a student's deadline.
pub(crate) fn suggests_deadline(header: &str) -> bool {
    const WORDS: [&str; 7] =
        ["late", "lateness", "due", "overdue", "deadline", "override", "tardy"];
    if suggests_extension(header) {
        return true;
    }
    let mut words = header.split(|c: char| !c.is_alphanumeric()).map(text::key);
    // Gradescope's "late due date" is the cutoff for accepting work. It does not make a submission late.
    words.any(|word| WORDS.contains(&&*word)) && !text::key(header).starts_with("latedue")
}
