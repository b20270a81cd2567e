//! Structured test failures. A check raises a [`Failure`], which is printed as a five-line
//! [`Report`].

use std::fmt;

use labdisk::ServerId;
use labrecord::model::{Resource, Subject};
pub use labrecord::{Report, Verdict};

/// A failed check: what was expected, what was observed, and where to look.
///
/// Create a failure with [`safety`](Self::safety), [`liveness`](Self::liveness) or [`budget`](Self::budget), and add
/// details. Then call [`raise`](Self::raise) inside the simulation. `raise` ends the run with a silent panic, and the
/// failure is the panic's payload. The test runner adds the command that reproduces the run.
///
/// ```ignore
/// Failure::safety("a write was lost")
///     .expected("an acknowledged write survives a crash")
///     .observed(format!("S1 returned {value} after restarting"))
///     .hint("that the write is synced before the reply is sent")
///     .raise();
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "a failure has no effect until it is raised"]
pub struct Failure {
    /// The kind of rule that was broken.
    pub verdict: Verdict,
    /// A short summary. Failures are counted by title, so all failures of one kind must use the
    /// same title.
    pub title: String,
    /// The rule that was broken, with its deadline or a reference to the paper.
    pub expected: String,
    /// A description of what happened instead, including the servers, terms, indexes and times involved.
    pub observed: String,
    /// A hint about where to look for the bug, phrased to follow the word "check". It should name a rule rather than
    /// give a fix. For a panic, this is the source location.
    pub hint: String,
    /// The servers, term and index that the failure is about. The analysis of the run uses them to decide where to
    /// look.
    pub subject: Box<Subject>,
    /// Whether the broken rule is an invariant that holds in any scenario.
    ///
    /// If `true`, shrinking may omit any part of the run. If `false`, shrinking omits only faults, which is safe
    /// because removing a fault never makes the rule harder to satisfy.
    pub always: bool,
    /// A file with details that are too long to print in the terminal, if any.
    pub attachment: Option<Box<Attachment>>,
}

/// A file attached to a failure report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attachment {
    /// A one-word description of the file.
    pub what: &'static str,
    /// The file extension, without the dot.
    pub ending: &'static str,
    /// The contents of the file.
    pub text: String,
}

// These methods are kept out of line. Hundreds of checks call them, but a run fails at most once, so inlining would
// only slow the build.
impl Failure {
    /// Creates a failure with a verdict and a title. The methods below fill in the rest.
    pub fn new(verdict: Verdict, title: &str) -> Failure {
        Failure {
            verdict,
            title: title.to_owned(),
            expected: String::new(),
            observed: String::new(),
            hint: String::new(),
            subject: Box::default(),
            always: false,
            attachment: None,
        }
    }

    /// Creates a safety failure: something happened that must never happen.
    #[cold]
    pub fn safety(title: &str) -> Failure {
        Failure::new(Verdict::Safety, title)
    }

    /// Creates a liveness failure: something did not happen in time.
    #[cold]
    pub fn liveness(title: &str) -> Failure {
        Failure::new(Verdict::Liveness, title)
    }

    /// Creates a failure for a budget that was exceeded.
    #[cold]
    pub fn budget(title: &str) -> Failure {
        Failure::new(Verdict::Budget, title)
    }

    /// Creates the failure for a linearizability check that ran out of budget. The test does not pass, but the servers
    /// are not at fault.
    #[doc(hidden)]
    pub fn undecided_history() -> Failure {
        Failure::new(Verdict::Tester, "the history could not be checked")
            .expected("the tester can check the history. This is not a bug in your server")
            .hint("please report this, with the attached history")
    }

    /// Sets the servers that the failure is about.
    #[inline(never)]
    pub fn servers(mut self, servers: impl IntoIterator<Item = ServerId>) -> Failure {
        self.subject.servers = servers.into_iter().map(|server| server.0).collect();
        self
    }

    /// Sets the term, epoch or round that the failure is about. Use this for failures that do not concern a log index.
    pub fn term(mut self, term: impl Into<u64>) -> Failure {
        self.subject.term = Some(term.into());
        self
    }

    /// Sets the log index that the failure is about.
    pub fn index(mut self, index: impl Into<u64>) -> Failure {
        self.subject.index = Some(index.into());
        self
    }

    /// Sets the resource whose budget the servers exceeded.
    pub fn resource(mut self, resource: Resource) -> Failure {
        self.subject.resource = Some(resource);
        self
    }

    /// Names a client or [track](labrecord::model::Run::track) involved in the failure, so that the
    /// report shows its history.
    #[cold]
    pub fn about(self, name: &str) -> Failure {
        // Storing the name would need a new field, which would be a breaking change to this public struct. Only the
        // recording needs the name, so pass it there as a tracing event.
        tracing::debug!(target: labrecord::words::SUBJECT, "{name}");
        self
    }

    /// Sets the rule that was broken.
    #[inline(never)]
    pub fn expected(self, expected: impl Into<String>) -> Failure {
        Failure { expected: expected.into(), ..self }
    }

    /// Sets the description of what was observed.
    #[inline(never)]
    pub fn observed(self, observed: impl fmt::Display) -> Failure {
        Failure { observed: observed.to_string(), ..self }
    }

    /// Marks the broken rule as an invariant that holds in any scenario. Shrinking may then omit
    /// operations and shorten waits, as well as omit faults.
    pub fn always(self) -> Failure {
        Failure { always: true, ..self }
    }

    /// Attaches a file to the report.
    pub fn attach(self, attachment: Attachment) -> Failure {
        Failure { attachment: Some(Box::new(attachment)), ..self }
    }

    /// Attaches the history of client operations. Also marks the failure with [`always`](Self::always), since
    /// linearizability must hold in any scenario.
    #[doc(hidden)]
    pub fn with_history(self, text: String) -> Failure {
        self.always().attach(Attachment { what: "history", ending: "txt", text })
    }

    /// Sets a hint about where to look for the bug.
    ///
    /// The report prints the hint as given, so set one only if the evidence supports it. A hint
    /// that points at correct code is worse than none.
    #[inline(never)]
    pub fn hint(self, hint: impl Into<String>) -> Failure {
        Failure { hint: hint.into(), ..self }
    }

    /// Ends the run with this failure. No panic message is printed.
    pub fn raise(self) -> ! {
        labrt::blame::raise(self)
    }

    /// Returns `true` if the run can be reproduced in order to record a timeline or shrink it.
    pub fn repeats(&self) -> bool {
        !matches!(self.verdict, Verdict::Stuck | Verdict::Nondeterministic)
    }

    /// Builds the report for this failure. `rerun` is the shell command that reproduces the run.
    pub fn report(&self, rerun: String) -> Report {
        let Failure { title, expected, observed, mut hint, .. } = self.clone();
        let is_place = matches!(self.verdict, Verdict::Panic | Verdict::Tester);
        if !is_place && !hint.is_empty() {
            hint.insert_str(0, "check ");
        }
        Report { title, expected, observed, hint, rerun }
    }
}
