//! Checks the source code against the rules, and reports suspicious code as findings. The checks look at one *fact* at
//! a time: a declaration, an import or a reference.

use std::collections::BTreeSet;

use super::Certainty::{self, Sure, Unsure};
use super::library::Contents;
use super::macros::Macros;
use super::names::{Meaning, Names};
use super::rules::{Rule, Rules};
use super::statics::Statics;
use super::{Kind, Objection, Site};
use crate::forbidden::{DISK_METHODS, FILES, HARNESS, LABFS, SETTINGS, has_forbidden_item};
use crate::outline::{Ability, Code, End, Item, MAX_SEGMENTS, Path, Static, Usage};

const IN_FULL: &str = "Write out the full path in one place, and import each item by name.";

const UNUSED: &str =
    "This import seems to be unused. Remove it, because using it would cost points.";

pub(super) struct Checks<'a> {
    pub(super) site: &'a Site<'a>,
    pub(super) rules: &'a Rules,
    pub(super) macros: &'a Macros,
    pub(super) names: &'a Names<'a>,
    pub(super) statics: &'a Statics<'a>,
    /// The forbidden library items that the code actually uses, as opposed to only importing them.
    pub(super) used: &'a BTreeSet<String>,
    pub(super) objections: &'a mut Vec<Objection>,
}

impl Checks<'_> {
    pub(super) fn run(&mut self) {
        match &self.site.fact.code {
            Code::Path(_, Usage::Method) if !self.in_macro() => {}
            Code::Path(path, usage) => {
                self.built_in_macro(path, *usage);
                self.segments(path, *usage);
                self.library_item(path, *usage);
            }
            Code::Member { name, is_bare_call, .. } => {
                self.forbidden_word(name);
                if *is_bare_call {
                    self.forbidden_method(name);
                }
            }
            Code::Static(declaration) => self.static_item(declaration),
            // The enclosing macro could add a `#[path]` attribute to the module.
            Code::Definition(_, Item::Module { .. }) if self.in_macro() => {
                let certainty = Certainty::of(self.macros.can(Ability::NameFiles));
                self.found(Kind::Outside, "mod in a macro", certainty);
            }
            // A `#[path]` that names a local file is reported too, but only as `Unsure`. The scan reads that file under
            // the wrong module path, and so may resolve its imports incorrectly.
            Code::PathAttribute { is_local } => {
                self.found(Kind::Outside, "#[path]", Certainty::of(!is_local));
            }
            Code::Unsafe => self.found(Kind::Unsafe, "unsafe", Sure),
            Code::Linkage(what) => self.found(Kind::Linking, what, Sure),
            Code::Unparsed(what) => self.found(Kind::Unreadable, what, Unsure),
            Code::Refused(refusal) => self.found(Kind::Unreadable, &refusal.to_string(), Sure),
            Code::Definition(..)
            | Code::Variable(_)
            | Code::Conditional
            | Code::Ability(_)
            | Code::Undecodable(_) => {}
        }
    }

    fn static_item(&mut self, declaration: &Static) {
        let scope = &self.site.fact.scope;
        let certainty = match self.statics.judge(declaration, scope) {
            Contents::Plain => return,
            Contents::Unknown => Unsure,
            Contents::SetOnce => Certainty::of(!self.statics.may_be_settings),
            Contents::Mutable => Sure,
        };
        self.found(Kind::Static, "static", certainty);
    }

    fn in_macro(&self) -> bool {
        self.macros.enclose(&self.site.fact.scope)
    }

    /// Returns how certain it is that `name` comes from outside the submission: `Unsure` if the submission defines an
    /// item with this name, and `Sure` otherwise.
    fn is_foreign(&self, name: &str) -> Certainty {
        Certainty::of(!self.names.defined.contains(name))
    }

    /// Checks for dangerous built-in macros, such as `include!`. These macros need no import, so they are matched by
    /// name. A name such as `env` could also be a variable, so the result depends on how the code uses the name.
    fn built_in_macro(&mut self, path: &Path, usage: Usage) {
        let name = path.last();
        let is_call = usage == Usage::MacroCall;
        let is_renamed = usage.is_import() && matches!(path.end, End::Renamed(_) | End::Variable);
        let can_call_any = self.macros.can(Ability::CallAnyMacro);
        match name {
            "include_str" | "include_bytes" => self.found(Kind::Outside, name, Sure),
            "global_asm" | "naked_asm" => self.found(Kind::Linking, name, Sure),
            "asm" if is_call => self.found(Kind::Linking, name, Sure),
            "thread_local" => {
                let is_macro = is_call || is_renamed || path.names.len() > 1;
                self.found(Kind::Static, name, Certainty::of(is_macro));
            }
            "option_env" if is_call || is_renamed => {
                self.report(Kind::Outside, name, Unsure, Some(SETTINGS));
            }
            "include" | "env" if is_call => self.found(Kind::Outside, name, Sure),
            // `use std::env as name` renames both the `env` module and the `env!` macro. The author may want only the
            // module.
            "env" if is_renamed && path.names[0] == "std" => {
                self.found(Kind::Outside, name, Unsure);
            }
            "include" | "env" if is_renamed => {
                self.found(Kind::Outside, name, self.is_foreign(name));
            }
            // The enclosing macro could append a `!` and turn the name into a call to `include!`.
            "include" if self.in_macro() => {
                self.found(Kind::Outside, "include in a macro", Certainty::of(can_call_any));
            }
            "env" | "option_env" if self.in_macro() && can_call_any => {
                self.found(Kind::Outside, &format!("{name} in a macro"), Unsure);
            }
            _ => {}
        }
        // The scan skips code under `#[test]`. That is safe only if `test` is the compiler's attribute, and not another
        // one imported under that name.
        if matches!(&path.end, End::Renamed(alias) if alias == "test") {
            self.foreign("an import named test", Unsure, "Choose another name.");
        }
    }

    /// Checks for names that are suspicious in any path.
    fn segments(&mut self, path: &Path, usage: Usage) {
        let is_item = path.names.len() > 1 || usage.is_import() || usage == Usage::MacroCall;
        for name in &path.names {
            self.forbidden_word(name);
            // This variant of bincode's `EncodeError` holds the real `SystemTime`, whose `elapsed` reads the real clock.
            if name == "InvalidSystemTime" {
                self.foreign(name, Unsure, "Handle this error together with bincode's others.");
            }
            // Libraries use a `__` prefix for the private helpers of their macros.
            if is_item && name.starts_with("__") && self.is_foreign(name) == Sure {
                self.foreign(name, Sure, "Use only the library's documented API.");
            }
        }
        match &path.names[..] {
            // The enclosing macro could prepend a crate name, and so build a path such as `labrpc::harness`.
            [name] if name == "harness" && self.in_macro() => {
                let can_complete = self.macros.can(Ability::BuildPaths);
                self.foreign(
                    name,
                    if can_complete { self.is_foreign(name) } else { Unsure },
                    HARNESS,
                );
            }
            names if names.len() == MAX_SEGMENTS => {
                self.found(Kind::Unreadable, "a path that is too long", Sure);
            }
            [.., owner, method] if owner.starts_with("Path") => self.forbidden_method(method),
            _ => {}
        }
        // A macro could extract the name of a built-in macro from a longer path.
        if path.names.len() > 1 && self.in_macro() {
            for name in &path.names[..path.names.len() - 1] {
                self.built_in_macro(&Path::new(vec![name.clone()]), Usage::Other);
            }
        }
    }

    /// Reports `name` if a lab's manifest forbids it with a `-name` entry.
    fn forbidden_word(&mut self, name: &str) {
        if self.rules.words.contains(name) {
            self.foreign(name, self.is_foreign(name), HARNESS);
        }
    }

    /// Reports the method `name` in two cases:
    ///
    /// - A lab's manifest forbids the method with a `-.name` entry.
    /// - It is a `Path` method that reads the disk, and the lab does not allow `Path`.
    fn forbidden_method(&mut self, name: &str) {
        let reads_disk = self.site.source.names_std_path
            && DISK_METHODS.split(' ').any(|method| method == name)
            && matches!(self.rules.find("std::path").0, Rule::Flagged { .. });
        let is_listed = self.rules.words.contains(&format!(".{name}"));
        if (reads_disk || is_listed) && self.is_foreign(name) == Sure {
            self.foreign(&format!("the method {name}"), Sure, FILES);
        }
    }

    fn library_item(&mut self, path: &Path, usage: Usage) {
        let in_macro = self.in_macro();
        let meanings = &self.site.meanings;
        let is_forbidden = |meaning: &Meaning| match meaning {
            // If the submission has its own `mod core`, a `core::` path resolves both to that module and to the `core`
            // crate. The crate has no forbidden items, but return `true` anyway. The `all` below then depends only on
            // the path's other meanings.
            Meaning::Library(item) if item.starts_with("core::") => true,
            Meaning::Library(item) => matches!(self.rules.find(item).0, Rule::Forbidden { .. }),
            _ => false,
        };
        // A path with a single segment may be a variable, a field or a variant, and not a library item.
        let is_alone = path.names.len() == 1 && path.end == End::Nothing && !usage.is_import();
        let is_item =
            !is_alone || usage == Usage::Call || !path.last().contains(char::is_lowercase);
        let certainty = Certainty::of(is_item && meanings.iter().all(is_forbidden));
        let may_be_extended = path.end == End::Variable
            || in_macro && !usage.is_import() && self.macros.can(Ability::BuildPaths);

        for meaning in meanings {
            let Meaning::Library(item) = meaning else { continue };
            let (rule, what) = self.rules.find(item);
            match rule {
                Rule::Forbidden { is_module: true, .. } | Rule::Flagged { is_module: true, .. }
                    if is_alone && !may_be_extended => {}
                // The path has several possible meanings, and no rule confirms that this library item exists. Do not
                // report the path, because it may refer to something else, such as one of the submission's own items.
                Rule::Forbidden { .. } | Rule::Unknown
                    if meanings.len() > 1 && !self.rules.has(what) && certainty == Unsure => {}
                Rule::Forbidden { .. } if usage.is_import() && !self.used.contains(what) => {
                    self.foreign(&format!("an import of {what}"), Unsure, UNUSED);
                }
                Rule::Forbidden { advice, .. } => self.foreign(what, certainty, advice),
                Rule::Flagged { advice, .. } => self.foreign(what, Unsure, advice),
                // Here `what` is just a library's name, and only other labs use that library. In this lab, a student
                // may give the same name to something else.
                Rule::Unknown if !what.contains("::") => {}
                Rule::Unknown => {
                    let advice = "The scan does not recognize this item. You can keep it if it is pure \
                         computation.";
                    self.foreign(what, Unsure, advice);
                }
                Rule::Passage if path.end == End::Glob && self.rules.is_opaque(what) => {
                    self.foreign(&format!("{what}::*"), Unsure, IN_FULL);
                }
                Rule::Passage if may_be_extended || in_macro && what == "std" => {
                    self.foreign(&format!("{what} in a macro"), Unsure, IN_FULL);
                }
                Rule::Allowed if may_be_extended && has_forbidden_item(item) => {
                    self.foreign(&format!("{what} in a macro"), Unsure, IN_FULL);
                }
                Rule::Allowed | Rule::Passage => {}
            }
        }
    }

    fn found(&mut self, kind: Kind, what: &str, certainty: Certainty) {
        self.report(kind, what, certainty, None);
    }

    fn foreign(&mut self, what: &str, certainty: Certainty, advice: &'static str) {
        let advice = if advice == FILES && self.rules.has("labfs") { LABFS } else { advice };
        self.report(Kind::Foreign, what, certainty, Some(advice));
    }

    fn report(
        &mut self,
        kind: Kind,
        what: &str,
        certainty: Certainty,
        advice: Option<&'static str>,
    ) {
        let certainty = if self.site.is_compiled() { certainty } else { Unsure };
        let mut objection =
            Objection::new(self.site.source.file, self.site.fact.line, kind, what, certainty);
        objection.advice = advice.unwrap_or(objection.advice);
        objection.is_syntax_error =
            matches!(self.site.fact.code, Code::Refused(it) if it.is_syntax_error);
        self.objections.push(objection);
    }
}
