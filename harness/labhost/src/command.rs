//! Parses the Redis commands that clients may send.

use crate::executor::{NO_EMPTY_VALUES, Op};
use crate::members;
use crate::resp::{MAX_COMMAND, Protocol, Reply, Request, to_bytes, to_text};

const NO_PASSWORDS: &str = "there are no passwords here: clients are known by their certificates";
const BAD_NAME: &str = "Client names cannot contain spaces, newlines or special characters.";

pub(crate) enum Command {
    Op(Op),
    /// A command whose reply does not depend on any state, such as `ECHO`.
    Constant(Reply),
    Refused(Reply),
    Hello {
        protocol: Option<Protocol>,
        name: Option<String>,
    },
    SetName(String),
    GetName,
    Id,
    Info,
    Multi,
    Exec,
    /// An `EXEC` that has arguments, although the command takes none. As in Redis, it aborts the current transaction.
    MalformedExec,
    Discard,
    Watch,
    Member(members::Request),
    Quit,
}

impl Command {
    /// Parses a request. Returns `None` if it is empty.
    pub(crate) fn parse(request: Request) -> Option<Command> {
        let Request::Words(words) = request else {
            let limit = MAX_COMMAND >> 20;
            return Some(refuse(format!("a command may have at most {limit} MiB and 1024 words")));
        };
        let mut words: Vec<String> = words.into_iter().map(to_text).collect();
        let (name, arguments) = words.split_first_mut()?;
        name.make_ascii_lowercase();
        Some(Command::of(name, arguments))
    }

    fn of(name: &str, arguments: &mut [String]) -> Command {
        use std::mem::take;
        match (name, arguments) {
            ("get", [key]) => Command::Op(Op::Get { key: take(key) }),
            ("set", [_, value]) if value.is_empty() => refuse(NO_EMPTY_VALUES),
            ("set", [key, value]) => Command::Op(Op::Put { key: take(key), value: take(value) }),
            ("set", [_, _, ..]) => refuse("syntax error: SET has no options here"),
            ("append", [key, value]) => {
                Command::Op(Op::Append { key: take(key), value: take(value) })
            }
            ("del", [key]) => Command::Op(Op::Delete { key: take(key) }),
            ("del", [_, _, ..]) => refuse("DEL takes only one key here"),
            ("ping", []) => Command::Constant(Reply::Simple("PONG")),
            ("ping" | "echo", [text]) => Command::Constant(Reply::Bulk(to_bytes(take(text)))),
            ("select", [number]) if number == "0" => Command::Constant(Reply::OK),
            ("select", [_]) => refuse("DB index is out of range"),
            ("hello", arguments) => hello(arguments),
            ("auth", _) => refuse(NO_PASSWORDS),
            ("client", [verb, arguments @ ..]) => client(&verb.to_ascii_lowercase(), arguments),
            ("info", _) => Command::Info,
            ("multi", []) => Command::Multi,
            ("exec", []) => Command::Exec,
            ("exec", _) => Command::MalformedExec,
            ("discard", []) => Command::Discard,
            ("watch", _) => Command::Watch,
            ("member", words) => {
                members::Request::parse(words).map_or_else(refuse, Command::Member)
            }
            ("quit", _) => Command::Quit,
            (
                "get" | "set" | "append" | "del" | "ping" | "echo" | "select" | "client" | "multi"
                | "discard",
                _,
            ) => refuse(format!("wrong number of arguments for '{name}' command")),
            _ => refuse(format!("unknown command '{}'", shown(name))),
        }
    }
}

fn hello(arguments: &[String]) -> Command {
    let Some((version, options)) = arguments.split_first() else {
        return Command::Hello { protocol: None, name: None };
    };
    let protocol = match version.as_str() {
        "2" => Some(Protocol::Resp2),
        "3" => Some(Protocol::Resp3),
        _ => return Command::Refused(Reply::Error("NOPROTO unsupported protocol version".into())),
    };
    match options {
        [] => Command::Hello { protocol, name: None },
        [option, name] if option.eq_ignore_ascii_case("setname") => {
            with_name(name, |name| Command::Hello { protocol, name: Some(name) })
        }
        _ if options.iter().any(|word| word.eq_ignore_ascii_case("auth")) => refuse(NO_PASSWORDS),
        _ => refuse("syntax error in HELLO"),
    }
}

fn client(verb: &str, arguments: &[String]) -> Command {
    match (verb, arguments) {
        ("setname", [name]) => with_name(name, Command::SetName),
        ("getname", []) => Command::GetName,
        ("id", []) => Command::Id,
        ("setinfo", [_, _]) => Command::Constant(Reply::OK),
        _ => {
            refuse(format!("unknown subcommand or wrong number of arguments for '{}'", shown(verb)))
        }
    }
}

/// Creates a command that sets the connection's name, unless Redis would reject that name.
fn with_name(name: &str, command: impl FnOnce(String) -> Command) -> Command {
    let is_valid = name.chars().all(|c| c.is_ascii_graphic());
    if is_valid { command(name.to_owned()) } else { refuse(BAD_NAME) }
}

fn refuse(reason: impl std::fmt::Display) -> Command {
    Command::Refused(Reply::error(reason))
}

/// Escapes and truncates a client's argument for use in an error message.
fn shown(word: &str) -> String {
    word.escape_default().take(64).collect()
}
