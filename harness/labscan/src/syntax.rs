//! Makes untrusted source safe to parse with `syn`.
//!
//! `syn` recurses without a limit, and a stack overflow would abort a whole grading run. So [`tokenize`] bounds the
//! depth of the syntax tree in advance, and [`with_parser_stack`] provides enough stack for that depth.

use std::{fmt, panic, thread};

use proc_macro2::{Delimiter, Ident, Span, TokenStream, TokenTree};

use crate::work::MAX_BYTES;

/// The placeholder identifier that replaces `$name` in macros, so that `syn` can parse the code around it. A source
/// file that uses this identifier itself is refused.
pub(crate) const METAVARIABLE: &str = "labscan_metavariable";

const MAX_BRACKETS: usize = 128;

/// The limit on [`Depth`], summed over all enclosing brackets.
const MAX_DEPTH: usize = 4096;

/// The limit on a file's weighted token count. A token's weight is the number of bracket pairs around it, because a
/// token inside nested macros may be parsed once for each pair.
const MAX_WEIGHT: usize = 4_000_000;

/// The maximum length of an identifier or a module path, in bytes. The limit is needed because a name is copied into
/// every path that contains it.
const MAX_NAME_BYTES: usize = 1024;

/// The stack size of the parser thread: 64 KiB per level of nesting, because an unoptimized `syn` has large stack
/// frames. Only the pages that the parser touches use memory.
const STACK_BYTES: usize = MAX_DEPTH * (64 << 10);

const TOO_DEEP: &str = "code that is nested too deeply";

/// The reason why the scan refuses to parse a file, and the line at which the problem occurs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refusal {
    pub(crate) line: usize,
    reason: &'static str,
    /// The compiler refuses the file too. Every other refusal is a limit of the scan.
    pub(crate) is_syntax_error: bool,
}

impl Refusal {
    fn at(span: Span, reason: &'static str) -> Refusal {
        Refusal { line: span.start().line.max(1), reason, is_syntax_error: false }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.reason)
    }
}

/// Runs `parse` on a thread whose stack suffices for anything that [`tokenize`] accepts.
///
/// Using a separate thread also frees memory: `proc_macro2` keeps a copy of the source until its thread ends.
#[expect(clippy::disallowed_methods, reason = "parsing happens outside any simulation")]
pub fn with_parser_stack<T: Send>(parse: impl Fn() -> T + Sync) -> T {
    thread::scope(|scope| {
        match thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, &parse) {
            Ok(parser) => parser.join().unwrap_or_else(|payload| panic::resume_unwind(payload)),
            // A tight `ulimit` can prevent the thread from starting. That must not stop the tests, and ordinary code
            // needs little stack, so parse on the current thread instead.
            Err(_) => parse(),
        }
    })
}

/// Splits a file into tokens.
///
/// # Errors
///
/// Returns an error if the file does not consist of Rust tokens, or is too large or too deeply nested.
pub fn tokenize(source: &[u8]) -> Result<TokenStream, Refusal> {
    if source.len() > MAX_BYTES {
        return Err(Refusal {
            line: 1,
            reason: "a file that is too large",
            is_syntax_error: false,
        });
    }
    let invalid =
        |line: usize, reason| Refusal { line: line.max(1), reason, is_syntax_error: true };
    let text = str::from_utf8(source).map_err(|_| invalid(1, "text that is not UTF-8"))?;
    let tokens = without_shebang(text).parse::<TokenStream>().map_err(|error| {
        invalid(error.span().start().line, "an unmatched delimiter or invalid token")
    })?;
    check_limits(tokens.clone(), 0, &mut 0)?;
    Ok(tokens)
}

/// Rejects a module path longer than `MAX_NAME_BYTES`. The limit is needed because the module's path is copied into the
/// path of every item in the module.
pub(crate) fn check_module(path: &str, at: Span) -> Result<(), Refusal> {
    if path.len() > MAX_NAME_BYTES { Err(Refusal::at(at, TOO_DEEP)) } else { Ok(()) }
}

/// Returns the name without the `r#` of a raw identifier.
pub(crate) fn name_of(ident: &Ident) -> String {
    let text = ident.to_string();
    text.strip_prefix("r#").map(str::to_owned).unwrap_or(text)
}

/// Strips a shebang line, as the compiler does. Otherwise a first line such as `#!/*` could hide code in a comment.
fn without_shebang(text: &str) -> &str {
    let Some(rest) = text.trim_start_matches('\u{feff}').strip_prefix("#!") else { return text };
    let first_token = || rest.parse::<TokenStream>().ok()?.into_iter().next();
    let is_attribute = rest.starts_with('[')
        || first_token().is_some_and(|token| is_group(&token, Delimiter::Bracket));
    if is_attribute { text } else { rest.trim_start_matches(|c| c != '\n') }
}

/// Checks the tokens against the limits on nesting, token count and name length. Returns an upper bound on the depth of
/// their syntax tree.
fn check_limits(
    tokens: TokenStream,
    brackets: usize,
    weight: &mut usize,
) -> Result<usize, Refusal> {
    let mut depth = Depth::default();
    let mut deepest_here = 0;
    let mut deepest_group = 0;
    let mut previous = None;
    for token in tokens {
        depth.advance(previous.as_ref(), &token);
        deepest_here = deepest_here.max(depth.current);
        *weight += brackets;
        if brackets > MAX_BRACKETS || *weight > MAX_WEIGHT {
            return Err(Refusal::at(token.span(), TOO_DEEP));
        }
        match &token {
            TokenTree::Group(group) => {
                deepest_group =
                    deepest_group.max(check_limits(group.stream(), brackets + 1, weight)?);
            }
            TokenTree::Ident(ident) => {
                let name = ident.to_string();
                if name.len() > MAX_NAME_BYTES || name.ends_with(METAVARIABLE) {
                    return Err(Refusal::at(ident.span(), "a name that is too long or reserved"));
                }
            }
            _ => {}
        }
        if deepest_here + deepest_group > MAX_DEPTH {
            return Err(Refusal::at(token.span(), TOO_DEEP));
        }
        previous = Some(token);
    }
    Ok(deepest_here + deepest_group)
}

/// An upper bound on the syntactic nesting within one pair of brackets, such as that of `&&&x` or `A<B<C>>`. The bound
/// is the number of tokens since the start of the current statement, match arm or list element.
#[derive(Default)]
struct Depth {
    current: usize,
    /// The depth at the last `<` or `|`. These tokens may open a list of generic arguments or closure parameters. A
    /// comma may be inside such a list, so it resets the depth to this value rather than to zero.
    list_start: usize,
    /// The value of `list_start` before the last `<`.
    outer_start: usize,
    /// `true` after `<<`, until the next comma. It is usually a shift. It opens a list only in a type such as
    /// `A<<B>::C, D>`, where a `>` comes before the first comma.
    is_after_shift: bool,
}

impl Depth {
    fn advance(&mut self, previous: Option<&TokenTree>, token: &TokenTree) {
        let follows_block = previous.is_some_and(|token| is_group(token, Delimiter::Brace));
        let follows =
            |sign| matches!(previous, Some(TokenTree::Punct(punct)) if punct.as_char() == sign);
        match token {
            TokenTree::Punct(sign) => match sign.as_char() {
                ';' => *self = Depth::default(),
                '>' if follows('=') => *self = Depth::default(),
                '#' if follows_block => *self = Depth::default(),
                ',' => (self.current, self.is_after_shift) = (self.list_start, false),
                // Attributes do not add depth: they do not nest, and a long doc comment produces one for each line.
                '#' => {}
                '!' if follows('#') => {}
                '<' if follows('<') => {
                    self.current += 1;
                    self.list_start = self.outer_start;
                    self.is_after_shift = true;
                }
                '>' if self.is_after_shift => {
                    self.current += 1;
                    self.list_start = self.current;
                }
                // No closure starts right after a literal.
                '|' if matches!(previous, Some(TokenTree::Literal(_))) => self.current += 1,
                '<' | '|' => {
                    self.current += 1;
                    self.outer_start = self.list_start;
                    self.list_start = self.current;
                }
                _ => self.current += 1,
            },
            TokenTree::Group(_) if follows('#') || follows('!') => {}
            TokenTree::Ident(word)
                if follows_block && word != "else" && word != "as" && word != "in" =>
            {
                *self = Depth::default();
            }
            _ => self.current += 1,
        }
    }
}

fn is_group(token: &TokenTree, delimiter: Delimiter) -> bool {
    matches!(token, TokenTree::Group(group) if group.delimiter() == delimiter)
}
