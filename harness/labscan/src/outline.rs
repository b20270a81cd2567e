//! Parses a file with `syn`, and reduces it to the facts that the scan needs: what it declares, imports and refers to.
//!
//! The `tree` module visits the syntax tree. Macro bodies and arguments have no syntax tree, so the `tokens` module
//! searches them for fragments that `syn` can parse. Nothing here looks at other files, or decides what is allowed.

mod attributes;
mod cfg;
mod encoding;
mod paths;
mod tokens;
mod tree;
mod types;

use std::collections::BTreeMap;
use std::sync::Arc;

use proc_macro2::{Ident, Span};
use syn::visit_mut::VisitMut as _;

use self::cfg::Truth;
pub(crate) use self::paths::{End, MAX_SEGMENTS, Path, Usage};
pub(crate) use self::tokens::CFG_SELECT;
use self::tokens::Context;
pub(crate) use self::types::TypeNames;
use crate::syntax::{self, Refusal, name_of};

#[derive(Debug, Clone)]
pub(crate) struct Fact {
    pub(crate) scope: Arc<Scope>,
    pub(crate) line: usize,
    pub(crate) code: Code,
}

#[derive(Debug, Clone)]
pub(crate) enum Code {
    Definition(String, Item),
    Static(Static),
    Path(Path, Usage),
    /// A use of a field or a method. `is_bare_call` is `true` for a method call without arguments, as in `.name()`.
    Member {
        name: String,
        is_bare_call: bool,
    },
    /// The declaration of a variable.
    Variable(String),
    Unsafe,
    /// An `extern` block, or an attribute such as `#[no_mangle]`.
    Linkage(String),
    /// A `#[path]` attribute. `is_local` is `true` if it names a Rust file in or below the current folder.
    PathAttribute {
        is_local: bool,
    },
    /// A `cfg` condition, which may be either true or false in the grading build.
    Conditional,
    /// Syntax inside a macro that shows what the macro can do with its arguments, such as assembling a path.
    Ability(Ability),
    /// Code that the scan could not fully parse. The string is a description of that code, for the scan's report.
    Unparsed(String),
    Refused(Refusal),
    /// A type or field that `labgob` cannot read back. The string names it, and says why.
    Undecodable(String),
}

#[derive(Debug, Clone)]
pub(crate) enum Item {
    Module {
        is_inline: bool,
    },
    /// A type or a trait. The `TypeNames` lists the types contained in its values, such as a struct's field types.
    Type(TypeNames),
    /// A function, constant or static.
    Value,
    Macro,
}

#[derive(Debug, Clone)]
pub(crate) struct Static {
    pub(crate) is_mut: bool,
    pub(crate) types: TypeNames,
    pub(crate) has_literal_value: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ability {
    /// The macro can assemble paths, as in `$module::item` or `module::$item`.
    BuildPaths,
    /// The macro can call any macro whose name it is given, as in `$name!(..)`.
    CallAnyMacro,
    /// The macro could give a module a `#[path]` attribute, because `path = ".."` appears in its body or arguments.
    NameFiles,
    DefineTypes,
    /// The macro can import an item under another name, as in `use $item as name` or `use item as $name`.
    RenameItems,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// The path of the module, such as `raft::log`.
    pub(crate) module: Arc<str>,
    /// `true` if the code is not directly in a module, but nested in something else, such as a function.
    pub(crate) in_block: bool,
    /// The names of the enclosing macro calls, outermost first. A macro definition counts as a call to `macro_rules`.
    pub(crate) macros: Vec<Arc<str>>,
    /// An ID for the outermost enclosing function, unique within the file. `None` outside any function.
    pub(crate) function: Option<usize>,
    /// The name of the macro whose definition contains the code, if any.
    pub(crate) definition: Option<Arc<str>>,
    /// `true` if the code is under a `cfg` condition that may be false.
    pub(crate) is_conditional: bool,
    pub(crate) gate: Gate,
}

/// Whether a `cfg` excludes code from the grading build.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Gate {
    #[default]
    None,
    /// The grading build never includes the code, usually because the code is for unit tests.
    Test,
    /// The code has an attribute such as `#[cfg(test)]`, but an enclosing macro call might remove that attribute. The
    /// number says how many of the calls in [`Scope::macros`] enclose the attribute.
    TestInMacros(usize),
    /// The code is probably not compiled in grading, but only the compiler can tell.
    Unclear,
}

/// A cache of each parsed file's facts, keyed by path, so that no file is parsed twice.
#[derive(Default)]
pub(crate) struct Outlines(BTreeMap<String, Vec<Fact>>);

impl Outlines {
    pub(crate) fn get(&mut self, file: &str, text: &[u8]) -> &[Fact] {
        self.0.entry(file.to_owned()).or_insert_with(|| parse(file, text))
    }

    pub(crate) fn take(&mut self, file: &str, text: &[u8]) -> Vec<Fact> {
        self.0.remove(file).unwrap_or_else(|| parse(file, text))
    }
}

/// Returns the module path for a file, such as `raft::log` for `raft/src/log.rs`.
pub(crate) fn module_of(file: &str) -> String {
    let (name, inside) = file.split_once("/src/").unwrap_or(("", file));
    let name = name.replace('-', "_");
    if inside == "lib.rs" {
        return name;
    }
    let inside = inside.trim_end_matches("/mod.rs").trim_end_matches(".rs");
    format!("{name}::{}", inside.replace('/', "::"))
}

fn parse(file: &str, text: &[u8]) -> Vec<Fact> {
    syntax::with_parser_stack(|| {
        let scope = Arc::new(Scope { module: module_of(file).into(), ..Scope::default() });
        let tokens = match syntax::tokenize(text) {
            Ok(tokens) => tokens,
            Err(refusal) => {
                return vec![Fact { scope, line: refusal.line, code: Code::Refused(refusal) }];
            }
        };
        let mut collector = Collector { scope, ..Collector::default() };
        match syn::parse2(tokens.clone()) {
            Ok(mut tree) => collector.visit_file_mut(&mut tree),
            // Do not reject the file, but fall back to scanning its tokens. The compiler explains a syntax error
            // better, and it may accept syntax that `syn` does not.
            Err(error) => {
                collector.unparsed(error.span());
                collector.tokens(tokens, Context::default());
            }
        }
        collector.facts
    })
}

#[derive(Default)]
struct Collector {
    facts: Vec<Fact>,
    scope: Arc<Scope>,
    /// `true` if the next attributes to be visited belong to a syntax node that `cfg` can remove.
    at_removable_node: bool,
    /// The line of the string literal whose contents are being scanned as code, or `None` outside such a literal.
    string_line: Option<usize>,
}

impl Collector {
    fn add(&mut self, at: Span, code: Code) {
        let line = self.string_line.unwrap_or_else(|| at.start().line.max(1));
        self.facts.push(Fact { scope: Arc::clone(&self.scope), line, code });
    }

    fn unparsed(&mut self, at: Span) {
        self.add(at, Code::Unparsed("syntax that the scan cannot parse".to_owned()));
    }

    fn define(&mut self, name: &Ident, item: Item) {
        self.add(name.span(), Code::Definition(name_of(name), item));
    }

    /// Runs `read`, and then undoes its changes to the scope.
    fn scoped<T>(&mut self, read: impl FnOnce(&mut Collector) -> T) -> T {
        let outer = Arc::clone(&self.scope);
        let result = read(self);
        self.scope = outer;
        result
    }

    fn enter_module(&mut self, name: &Ident) {
        let module = format!("{}::{}", self.scope.module, name_of(name));
        match syntax::check_module(&module, name.span()) {
            Ok(()) => Arc::make_mut(&mut self.scope).module = module.into(),
            Err(refusal) => self.add(name.span(), Code::Refused(refusal)),
        }
    }

    fn enter_block(&mut self) {
        if !self.scope.in_block {
            Arc::make_mut(&mut self.scope).in_block = true;
        }
    }

    fn enter_macro(&mut self, name: &str) {
        self.enter_block();
        Arc::make_mut(&mut self.scope).macros.push(name.into());
    }

    fn enter_function(&mut self) {
        Arc::make_mut(&mut self.scope).function.get_or_insert(self.facts.len());
    }

    fn enter_condition(&mut self, condition: Truth) {
        if condition != Truth::True {
            Arc::make_mut(&mut self.scope).is_conditional = true;
            self.enter_gate(condition.gate(Gate::Test));
        }
    }

    fn enter_gate(&mut self, gate: Gate) {
        if gate != self.scope.gate && (self.scope.gate == Gate::None || gate == Gate::Test) {
            Arc::make_mut(&mut self.scope).gate = gate;
        }
    }
}
