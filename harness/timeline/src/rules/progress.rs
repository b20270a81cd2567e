//! Rules for what leaders know about their followers.

use super::commits::stores;
use super::{Act, Context, Rule};
use crate::replay::{Follower, State};

/// Checks that whenever a leader changes a follower's `matchIndex`, both servers really have the entry at that index.
pub(super) fn check_match_indexes(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    let is_elected = new.is_elected_since(old);
    for follower @ Follower { id, matched } in new.followers().filter(|_| new.leads()) {
        let is_changed = is_elected || old.followers().all(|before| before != follower);
        let Some(peer) = context.past.replay.servers.get(id.0) else { continue };
        if !is_changed {
            continue;
        }
        let last = new.last_entry();
        // The entry may be in the leader's snapshot by now.
        let own = new.entry(matched).or_else(|| Some(context.past.committed.get(&matched)?.entry));
        let text = match own {
            // A view may show the followers but no log.
            _ if matched > last.index && last.index.0 > 0 => {
                format!(
                    "{server}'s matchIndex for {id} is {matched}, but its own log ends with {last}"
                )
            }
            // A follower that is in a later term may have taken entries from another leader.
            Some(own) if !stores(peer, own) && peer.memory.term <= new.term => {
                let has = match peer.memory.entry(matched) {
                    Some(other) => format!("{id} has {other}"),
                    None => format!("{id}'s log ends with {}", peer.memory.last_entry()),
                };
                format!("{server}'s matchIndex says that {id} has {own}, but {has}")
            }
            _ => continue,
        };
        let act = if is_elected { Act::Elected } else { Act::Progress };
        context.report(Rule::Followers, act, text).index(matched);
    }
}
