//! Checks that both languages have the same pages, with the same heading levels and the same code.

use std::collections::BTreeMap;

use labbase::Root;
use pulldown_cmark::{Event, HeadingLevel, Parser, Tag};

use crate::block::{Block, LANGUAGES, blocks, pages};

pub(crate) fn check(root: &Root) -> Vec<String> {
    let [en, zh] = LANGUAGES.map(|language| {
        let pages = pages(root, language).into_iter();
        pages.map(|page| (page.name, page.text)).collect::<BTreeMap<_, _>>()
    });
    let mut problems = Vec::new();
    for (name, text) in &en {
        match zh.get(name) {
            None if is_untranslated_lab(root, name) => {}
            None => problems.push(format!("{name}: only in English")),
            Some(other) if checked(text) != checked(other) => {
                problems.push(format!("{name}: the checked code blocks differ"));
            }
            Some(other) if heading_levels(text) != heading_levels(other) => {
                problems.push(format!("{name}: the headings differ in number or level"));
            }
            Some(_) => {}
        }
    }
    for (name, text) in &zh {
        if !en.contains_key(name) {
            problems.push(format!("{name}: only in Chinese"));
        }
        let broken = broken_lines(text).into_iter();
        problems.extend(broken.map(|line| {
            format!("zh {name}:{line}: this line break would be shown as a space between Chinese characters")
        }));
    }
    problems
}

/// Returns `true` for a page of a lab that has no Chinese pages at all.
fn is_untranslated_lab(root: &Root, page: &str) -> bool {
    let lab = root.join(page.split('/').next().unwrap_or_default());
    lab.join("lab.toml").exists() && !lab.join("book/zh").exists()
}

/// Returns line breaks between Chinese characters, which browsers show as spaces. A Chinese paragraph must be one line.
fn broken_lines(text: &str) -> Vec<usize> {
    let is_han = |c: char| matches!(c, '\u{3000}'..='\u{303f}' | '\u{3400}'..='\u{9fff}' | '\u{ff00}'..='\u{ffef}');
    let mut in_code = false;
    let mut broken = Vec::new();
    let mut before: Option<char> = None;
    for (line, number) in text.lines().zip(1..) {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        if before.is_some_and(is_han) && !in_code && line.trim_start().starts_with(is_han) {
            broken.push(number - 1);
        }
        before = line.chars().last().filter(|_| !in_code && !is_fence);
    }
    broken
}

/// Returns the blocks that must be equal: commands and quotations, but not drawings, which contain words.
fn checked(text: &str) -> Vec<(Vec<String>, String)> {
    let is_checked = |block: &Block| block.has("run") || block.value("from").is_some();
    let blocks = blocks(text).into_iter().filter(is_checked);
    blocks.map(|block| (block.words, block.text)).collect()
}

/// Returns the level of each heading, in order. A difference usually means that only one language was updated.
fn heading_levels(text: &str) -> Vec<HeadingLevel> {
    let levels = Parser::new(text).filter_map(|event| match event {
        Event::Start(Tag::Heading { level, .. }) => Some(level),
        _ => None,
    });
    levels.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chinese_paragraph_is_one_line() {
        assert_eq!(broken_lines("一台\n服务器\n\nleader\n很慢\n```text\n日\n志\n```\n"), [1]);
    }

    #[test]
    fn drawings_can_differ_but_commands_cannot() {
        let page = |drawing: &str, command: &str| {
            checked(&format!("```text\n{drawing}\n```\n```sh,run\n{command}\n```\n"))
        };
        assert_eq!(page("leader", "ls"), page("领导者", "ls"));
        assert_ne!(page("leader", "ls"), page("leader", "ls -l"));
    }

    #[test]
    fn headings_are_compared_by_level_outside_code_blocks() {
        let english = heading_levels("# Log\n```sh\n# a comment\n```\n## Tests\n");
        assert_eq!(english, heading_levels("# 日志\n## 测试\n"));
        assert_ne!(english, heading_levels("# 日志\n### 测试\n"));
        assert_ne!(english, heading_levels("# 日志\n"));
    }
}
