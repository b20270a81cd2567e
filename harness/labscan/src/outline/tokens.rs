//! Collects facts from code that has no syntax tree: macro bodies, macro arguments and attributes.
//!
//! A macro can rearrange its tokens, so every identifier is recorded, wherever it appears. After a keyword such as
//! `use` or `static`, the declaration is parsed with `syn`. Anything that `syn` cannot parse is recorded as unknown.

use proc_macro2::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};
use syn::buffer::Cursor;
use syn::ext::IdentExt as _;
use syn::parse::discouraged::{AnyDelimiter as _, Speculative as _};
use syn::parse::{Parse, ParseStream, Parser as _};
use syn::{Attribute, Expr, Lifetime, Lit, Result, Stmt, Token, UseTree, token};

use super::cfg::{CfgAttr, Truth, is_compiled, is_off};
use super::tree::names_package_variable;
use super::{Ability, Code, Collector, End, Gate, Item, Static, TypeNames, Usage};
use crate::syntax::{METAVARIABLE, name_of};

#[derive(Clone, Copy, Default)]
pub(super) struct Context {
    pub(super) in_attribute: bool,
    /// `true` if the tokens may be passed to a macro that removes `#[cfg(test)]`.
    pub(super) may_be_rewritten: bool,
}

/// The name of std's `cfg_select!` macro, which compiles only the first arm whose condition holds.
pub(crate) const CFG_SELECT: &str = "cfg_select";

impl Collector {
    pub(super) fn tokens(&mut self, tokens: TokenStream, context: Context) {
        self.read_tokens(tokens, |this, input| this.sequence(input, context));
    }

    pub(super) fn read_tokens(
        &mut self,
        tokens: TokenStream,
        read: impl FnOnce(&mut Collector, ParseStream) -> Result<()>,
    ) {
        let in_definition = self.scope.macros.iter().any(|name| &**name == "macro_rules");
        let read = |input: ParseStream| self.scoped(|this| read(this, input));
        if let Err(error) = read.parse2(replace_metavariables(tokens, in_definition)) {
            self.unparsed(error.span());
        }
    }

    fn sequence(&mut self, input: ParseStream, context: Context) -> Result<()> {
        while !input.is_empty() {
            self.fragment(input, context)?;
        }
        Ok(())
    }

    /// Reads the arguments of a macro call. The caller must already have added the macro to the current scope.
    pub(super) fn arguments(&mut self, input: ParseStream, context: Context) -> Result<()> {
        if self.scope.macros.last().is_some_and(|name| &**name == CFG_SELECT) {
            self.arms(input, context)?;
        }
        self.sequence(input, context)
    }

    /// Reads the arms of `cfg_select!`, up to the first one that cannot be parsed.
    fn arms(&mut self, input: ParseStream, context: Context) -> Result<()> {
        self.add(input.span(), Code::Conditional);
        let mut is_reached = Truth::True;
        let ahead = input.fork();
        while let Ok(condition) = skip_arm(&ahead) {
            let gate = condition.min(is_reached).gate(self.removed(context));
            self.gated(gate, input, ahead.cursor(), context)?;
            is_reached = is_reached.min(!condition);
        }
        Ok(())
    }

    /// Reads the code up to `end`. Every fact collected from it is tagged with `gate`, which says whether a `cfg`
    /// excludes the code from the grading build.
    fn gated(
        &mut self,
        gate: Gate,
        input: ParseStream,
        end: Cursor,
        context: Context,
    ) -> Result<()> {
        self.scoped(|this| {
            this.enter_gate(gate);
            while input.cursor() < end && !input.is_empty() {
                this.fragment(input, context)?;
            }
            Ok(())
        })
    }

    /// Returns the `Gate` for code whose `cfg` condition is false in the grading build. If a macro may rewrite the
    /// `cfg` attribute, the code might be compiled after all, so the result is `Gate::Unclear`.
    fn removed(&self, context: Context) -> Gate {
        if context.may_be_rewritten {
            Gate::Unclear
        } else {
            Gate::TestInMacros(self.scope.macros.len())
        }
    }

    /// Reads the contents of the next token if it is a bracketed group, and does nothing otherwise.
    fn group(&mut self, input: ParseStream, context: Context) -> Result<()> {
        if !is_group(input.cursor()) {
            return Ok(());
        }
        let (_, _, content) = input.parse_any_delimiter()?;
        self.scoped(|this| this.sequence(&content, context))
    }

    /// Reads the next construct, such as a path, an attribute or a group. Always consumes at least one token.
    fn fragment(&mut self, input: ParseStream, context: Context) -> Result<()> {
        if let Some((word, _)) = input.cursor().ident() {
            return self.word(&word, input, context);
        }
        if is_group(input.cursor()) {
            return self.scoped(|this| {
                this.enter_block();
                this.group(input, context)
            });
        }
        if input.peek(Lifetime) {
            return input.parse::<Lifetime>().map(drop);
        }
        match input.cursor().punct().map(|(sign, _)| sign.as_char()) {
            Some('#') => self.attributed(input, context),
            Some('$') => self.repetition(input, context),
            Some(':') if input.peek(Token![::]) => self.path_in_tokens(input, context),
            Some('.') if input.peek(Token![..]) => input.parse::<Token![..]>().map(drop),
            Some('.') => self.member_in_tokens(input),
            // Even with no name before it, a `!` may be part of a macro call. A `$(..)*` repetition could supply the
            // macro's name.
            Some('!') => {
                skip(input)?;
                self.rewritable_group(input, context)
            }
            _ => skip(input),
        }
    }

    /// Reads the next bracketed group, if there is one, assuming that a macro may rewrite the attributes inside it.
    ///
    /// The preceding tokens could expand to `name!`, which would make the group the arguments of an unknown macro.
    fn rewritable_group(&mut self, input: ParseStream, context: Context) -> Result<()> {
        if !is_group(input.cursor()) {
            return Ok(());
        }
        self.fragment(input, Context { may_be_rewritten: true, ..context })
    }

    /// Reads a macro repetition, such as `$( .. )*`.
    fn repetition(&mut self, input: ParseStream, context: Context) -> Result<()> {
        skip(input)?;
        self.group(input, context)?;
        if input.peek(Token![*]) || input.peek(Token![+]) || input.peek(Token![?]) {
            skip(input)?;
        }
        self.rewritable_group(input, context)
    }

    fn member_in_tokens(&mut self, input: ParseStream) -> Result<()> {
        skip(input)?;
        let Some((name, rest)) = input.cursor().ident() else { return Ok(()) };
        let arguments = rest.group(Delimiter::Parenthesis);
        let is_bare_call = arguments.is_some_and(|(inside, ..)| inside.eof());
        self.member(&name, is_bare_call);
        // A macro could remove the dot from `x.name(..)` and so turn `name` into a path. Therefore, also record `name`
        // as a path. `Usage::Method` keeps that path from being treated as a function call.
        if arguments.is_some() && input.peek(syn::Ident) && name != METAVARIABLE {
            self.path(&[&name], End::Nothing, Usage::Method);
            skip(input)?;
        }
        Ok(())
    }

    /// Reads consecutive attributes. If a `cfg` among them may exclude the annotated code from the build, also reads
    /// that code.
    fn attributed(&mut self, input: ParseStream, context: Context) -> Result<()> {
        let is_inner = input.peek2(Token![!]);
        let parse = if is_inner { Attribute::parse_inner } else { Attribute::parse_outer };
        let ahead = input.fork();
        let attributes = parse(&ahead).unwrap_or_default();
        let removed = self.removed(context);
        let gate = is_compiled(&attributes).gate(removed);

        if self.scope.gate == Gate::None && gate != Gate::None {
            match marked_code(&ahead).filter(|_| !is_inner) {
                Some(MarkedCode { end, is_certain }) => {
                    let gate = if is_certain { gate } else { Gate::Unclear };
                    return self.gated(gate, input, end, context);
                }
                // The scan cannot tell how much code the attributes apply to. Assume that they apply to everything up
                // to the closing bracket.
                None => self.enter_gate(Gate::Unclear),
            }
        }

        let mut attributes = attributes.iter();
        while input.parse::<Option<Token![#]>>()?.is_some() {
            input.parse::<Option<Token![!]>>()?;
            let meta = attributes.next().map(|attribute| &attribute.meta);
            let in_attribute = !meta.is_some_and(|meta| meta.path().is_ident("error"));
            self.scoped(|this| {
                if let Some(CfgAttr { condition, .. }) = meta.and_then(CfgAttr::of) {
                    this.enter_gate(condition.gate(removed));
                }
                this.group(input, Context { in_attribute, ..context })
            })?;
        }
        Ok(())
    }

    fn word(&mut self, word: &Ident, input: ParseStream, context: Context) -> Result<()> {
        let span = word.span();
        match &*word.to_string() {
            "use" if !input.peek2(Token![<]) => return self.import(input),
            "mod" => return self.module(input, context),
            "macro_rules" => return self.macro_definition(input, context),
            "if" if let Some(end) = end_of_dead_branch(input) => {
                skip(input)?;
                return self.gated(Gate::Unclear, input, end, context);
            }
            "unsafe" => self.add(span, Code::Unsafe),
            "extern" if input.peek2(Token![crate]) => match try_parse(input) {
                Some(item) => {
                    self.extern_crate(&item);
                    return Ok(());
                }
                None => self.unparsed(span),
            },
            "extern" if input.peek2(Token![fn]) || input.peek3(Token![fn]) => {}
            "extern" => self.add(span, Code::Linkage("extern".to_owned())),
            "static" => {
                self.add(span, Code::Static(static_head(&input.fork())?));
                self.define_next(input, Item::Value);
            }
            "fn" | "const" => self.define_next(input, Item::Value),
            "trait" => self.define_next(input, Item::Type(TypeNames::opaque())),
            "struct" | "enum" | "type" => {
                let types = input.fork().parse().map(|item| TypeNames::of_item(&item));
                self.define_next(input, Item::Type(types.unwrap_or_else(|_| TypeNames::opaque())));
                self.add(span, Code::Ability(Ability::DefineTypes));
            }
            _ => return self.path_in_tokens(input, context),
        }
        skip(input)
    }

    /// Records the name that a declaration such as `fn name` defines. `input` must start at the keyword. This method
    /// consumes no tokens.
    fn define_next(&mut self, input: ParseStream, item: Item) {
        if let Some((name, _)) = input.cursor().ident().and_then(|(_, rest)| rest.ident()) {
            self.define(&name, item);
        }
    }

    fn import(&mut self, input: ParseStream) -> Result<()> {
        let keyword = input.parse::<Token![use]>()?;
        input.parse::<Option<Token![::]>>()?;
        self.add(keyword.span, Code::Ability(Ability::DefineTypes));
        match try_parse::<UseTree>(input) {
            Some(tree) => self.use_tree(&[], &tree, Usage::Import),
            None => self.unparsed(keyword.span),
        }
        if !input.peek(Token![;]) {
            self.add(keyword.span, Code::Ability(Ability::BuildPaths));
        }
        Ok(())
    }

    fn module(&mut self, input: ParseStream, context: Context) -> Result<()> {
        let keyword = input.parse::<Token![mod]>()?;
        let name = name_or_metavariable(input, keyword.span);
        self.define(&name, Item::Module { is_inline: input.peek(token::Brace) });
        self.scoped(|this| {
            this.enter_module(&name);
            this.group(input, context)
        })
    }

    fn macro_definition(&mut self, input: ParseStream, context: Context) -> Result<()> {
        let keyword = input.parse::<Ident>()?;
        input.parse::<Option<Token![!]>>()?;
        self.define(&name_or_metavariable(input, keyword.span()), Item::Macro);
        self.scoped(|this| {
            this.enter_macro("macro_rules");
            this.group(input, context)
        })
    }

    /// Reads a path, which may be incomplete. If it is a macro call, also reads the arguments.
    fn path_in_tokens(&mut self, input: ParseStream, context: Context) -> Result<()> {
        let start = input.span();
        let mut segments = Vec::from_iter(input.call(Ident::parse_any).ok());
        let mut end = End::Nothing;
        while input.parse::<Option<Token![::]>>()?.is_some() && !input.peek(Token![<]) {
            let is_relative = input.peek(Token![self]) || input.peek(Token![super]);
            if input.peek(syn::Ident) || is_relative {
                segments.push(Ident::parse_any(input)?);
            } else if !segments.is_empty()
                && !input.peek(Ident::peek_any)
                && let Some(tree) = try_parse(input)
            {
                self.use_tree(&Vec::from_iter(&segments), &tree, Usage::Other);
                return Ok(());
            } else {
                self.add(start, Code::Ability(Ability::BuildPaths));
                end = End::Variable;
            }
        }
        let Some(last) = segments.last() else { return Ok(()) };
        let name = name_of(last);
        let usage = usage_before(input.cursor());

        if context.in_attribute {
            self.attribute_key(last, input);
        }
        match &*name {
            "cfg" | "cfg_attr" if usage != Usage::MacroCall => self.add(start, Code::Conditional),
            "path" if input.peek(Token![=]) && input.peek2(Lit) => {
                self.add(start, Code::Ability(Ability::NameFiles));
            }
            _ => {}
        }
        if usage != Usage::MacroCall {
            self.path(&Vec::from_iter(&segments), end, usage);
            return if name == METAVARIABLE {
                self.rewritable_group(input, context)
            } else {
                Ok(())
            };
        }

        input.parse::<Token![!]>()?;
        let is_harmless =
            name == "env" && names_package_variable(input.fork().parse::<Group>()?.stream());
        self.path(&Vec::from_iter(&segments), end, if is_harmless { Usage::Other } else { usage });
        let (_, _, arguments) = input.parse_any_delimiter()?;
        self.scoped(|this| {
            this.enter_macro(&name);
            this.arguments(&arguments, context)
        })
    }
}

/// The statement, item or list element to which attributes apply.
struct MarkedCode<'a> {
    end: Cursor<'a>,
    /// `true` if the attributes are certain to cover all the code up to `end`. A metavariable in the code can make this
    /// uncertain, because the metavariable could expand to tokens that end the statement early.
    is_certain: bool,
}

fn marked_code<'a>(input: &syn::parse::ParseBuffer<'a>) -> Option<MarkedCode<'a>> {
    let mut cursor = input.cursor();
    let statement = try_parse::<Stmt>(input);
    let is_parsed = statement.is_some()
        || skip_element(input, Expr::parse)
        || skip_element(input, syn::Field::parse_named)
        || skip_element(input, syn::FieldValue::parse)
        || try_parse::<syn::Arm>(input).is_some();
    if !is_parsed {
        return None;
    }
    let end = input.cursor();

    let mut has_metavariable = false;
    while let Some((token, rest)) = cursor.token_tree().filter(|_| cursor < end) {
        has_metavariable |= matches!(token, TokenTree::Ident(name) if name == METAVARIABLE);
        cursor = rest;
    }
    let ends_with_body = matches!(
        statement,
        Some(Stmt::Item(syn::Item::Fn(_) | syn::Item::Mod(_) | syn::Item::Impl(_)))
    );
    Some(MarkedCode { end, is_certain: ends_with_body || !has_metavariable })
}

/// If `input` starts with `if cfg!(..) { .. }` and the condition is probably false in the grading build, returns the
/// position after the block.
fn end_of_dead_branch<'a>(input: &syn::parse::ParseBuffer<'a>) -> Option<Cursor<'a>> {
    let ahead = input.fork();
    skip(&ahead).ok()?;
    ahead.parse().ok().filter(is_off)?;
    ahead.cursor().group(Delimiter::Brace).map(|(_, _, end)| end)
}

/// Consumes an arm of `cfg_select!`, and returns its condition.
fn skip_arm(input: ParseStream) -> Result<Truth> {
    let condition = input.parse()?;
    input.parse::<Token![=>]>()?;
    if input.peek(token::Brace) {
        skip(input)?;
    } else if !skip_element(input, Expr::parse) {
        return Err(input.error("expected an expression"));
    }
    input.parse::<Option<Token![,]>>()?;
    Ok(condition)
}

/// Consumes an element of a comma-separated list if `parse` accepts all of it, and returns whether it did.
fn skip_element<T>(input: ParseStream, parse: fn(ParseStream) -> Result<T>) -> bool {
    let ahead = input.fork();
    let is_whole = parse(&ahead).is_ok() && (ahead.is_empty() || ahead.peek(Token![,]));
    if is_whole {
        input.advance_to(&ahead);
    }
    is_whole
}

/// Parses `static NAME: Type`, or the `static ref NAME: Type` of `lazy_static!`.
fn static_head(input: ParseStream) -> Result<Static> {
    let keyword = input.parse::<Token![static]>()?;
    let is_mut = input.parse::<Option<Token![mut]>>()?.is_some();
    let is_lazy = input.parse::<Option<Token![ref]>>()?.is_some();
    name_or_metavariable(input, keyword.span);
    let ty = input.parse::<Token![:]>().and_then(|_| input.parse());
    let mut types = ty.map_or_else(|_| TypeNames::opaque(), |ty| TypeNames::of_type(&ty));
    types.has_opaque |= is_lazy;
    Ok(Static { is_mut, types, has_literal_value: false })
}

/// Returns how a path is used, given the tokens after it.
fn usage_before(rest: Cursor) -> Usage {
    match rest.punct().map(|(sign, next)| (sign.as_char(), next)) {
        Some(('!', next)) if is_group(next) => Usage::MacroCall,
        _ if rest.group(Delimiter::Parenthesis).is_some() => Usage::Call,
        _ => Usage::Other,
    }
}

/// Parses an identifier. If there is none, a macro must be supplying the name, so this returns a placeholder.
fn name_or_metavariable(input: ParseStream, span: Span) -> Ident {
    input.parse().unwrap_or_else(|_| Ident::new(METAVARIABLE, span))
}

/// Parses a `T`. On failure, returns `None` and consumes nothing.
fn try_parse<T: Parse>(input: ParseStream) -> Option<T> {
    let ahead = input.fork();
    let parsed = ahead.parse().ok()?;
    input.advance_to(&ahead);
    Some(parsed)
}

fn skip(input: ParseStream) -> Result<()> {
    input.parse::<TokenTree>().map(drop)
}

fn is_group(cursor: Cursor) -> bool {
    cursor.any_group().is_some()
}

/// Replaces each `$name` inside a macro definition with [`METAVARIABLE`].
///
/// Outside a definition, `$name` becomes `name`, because a macro that receives these tokens could drop the `$`.
/// `$crate` always becomes `crate`.
fn replace_metavariables(tokens: TokenStream, mut in_definition: bool) -> TokenStream {
    let mut replaced = Vec::new();
    for mut token in tokens {
        match (&mut token, replaced.last()) {
            (TokenTree::Ident(name), Some(TokenTree::Punct(sign))) if sign.as_char() == '$' => {
                // Treat `$static` as the keyword `static`. Unless the macro has a metavariable of that name, the
                // keyword appears unchanged in the expansion.
                if in_definition && name != "crate" && name != "static" {
                    *name = Ident::new(METAVARIABLE, name.span());
                }
                replaced.pop();
            }
            (TokenTree::Ident(word), _) => in_definition |= word == "macro_rules",
            (TokenTree::Group(group), _) => {
                let span = group.span();
                *group = Group::new(
                    group.delimiter(),
                    replace_metavariables(group.stream(), in_definition),
                );
                group.set_span(span);
            }
            _ => {}
        }
        replaced.push(token);
    }
    replaced.into_iter().collect()
}
