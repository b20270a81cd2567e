//! Addresses a student's feedback for the bulk upload of Canvas or Moodle.

use deunicode::deunicode;
use serde::{Deserialize, Serialize};

use crate::files::text::key;

pub(crate) const CANVAS: &str = "canvas-feedback.zip";
pub(crate) const MOODLE: &str = "moodle-feedback.zip";

/// Stands for the unknown members of what may be a group, when followed by the submission's author.
pub(crate) const OTHERS: &str = "others in ";

/// The ids by which a platform delivers an uploaded file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Recipient {
    /// Canvas accepts a file only in reply to one that the student submitted, and shows it under that file's name. It
    /// sends the reply to the student's whole group.
    Canvas {
        user: String,
        is_anonymous: bool,
        file: String,
        is_zip: bool,
        /// The file is named like neither a zip nor a gzipped tar file, which are the formats of a reply.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_other_type: bool,
    },
    /// The number in the submission's name: a participant's, or in a group assignment the group's.
    Moodle { id: String },
}

impl Recipient {
    /// Returns the name of the zip to upload.
    pub(crate) fn upload(&self) -> &'static str {
        match self {
            Recipient::Canvas { .. } => CANVAS,
            Recipient::Moodle { .. } => MOODLE,
        }
    }

    /// Returns the platform's id for the submission. A group's members share it.
    pub(crate) fn submission(&self) -> &str {
        let (Recipient::Canvas { file: id, .. } | Recipient::Moodle { id }) = self;
        id
    }

    /// Returns the platform's id for whoever receives the feedback.
    pub(crate) fn user(&self) -> &str {
        let (Recipient::Canvas { user: id, .. } | Recipient::Moodle { id }) = self;
        id
    }

    pub(crate) fn can_open(&self) -> bool {
        !matches!(self, Recipient::Canvas { is_other_type: true, .. })
    }

    /// Returns the path in the zip under which `file` reaches this recipient. Both platforms split the path at
    /// underscores, and ignore the student's name.
    pub(crate) fn path(&self, student: &str, file: &str) -> String {
        // Canvas takes the first field that is a number for the user id.
        let name = format!("for-{:.40}", key(&deunicode(student)));
        match self {
            Recipient::Canvas { user, is_anonymous, file: id, .. } => {
                format!("{}_{user}_{id}_{file}", if *is_anonymous { "anon" } else { &name })
            }
            Recipient::Moodle { id } => {
                format!("{name}_{id}_assignsubmission_file_{file}")
            }
        }
    }
}
