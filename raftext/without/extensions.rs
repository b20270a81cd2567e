//! The places at which Lab 6 extends Raft. This Raft has no extensions.

// The other files of the supplied Raft call what follows. None of it has an effect.

#[derive(Default)]
pub(crate) struct Extensions {
    pub(crate) are_on: bool,
}

type Started = Result<raftapi::EntryId, raftapi::NotLeader>;

pub(crate) struct Hooks {
    pub(crate) service: fn(&std::sync::Arc<crate::raft::Shared>) -> labrpc::Service,
    pub(crate) start: fn(&crate::raft::Shared, Vec<u8>) -> Started,
    pub(crate) run_timer: fn(&std::sync::Arc<crate::raft::Shared>),
}

impl crate::raft::Shared {
    pub(crate) fn interpret(&self, message: raftapi::ApplyMsg) -> raftapi::ApplyMsg {
        message
    }
}

impl crate::state::State {
    pub(crate) fn extend(&mut self, _options: Option<raftext::Options>) {}

    pub(crate) fn after_configuration(&self, header: Vec<u8>) -> Vec<u8> {
        header
    }

    pub(crate) fn restore_configuration(
        &mut self,
        _saved: &[u8],
        _decoder: &mut labgob::Decoder<'_>,
    ) -> Result<(), labgob::DecodeError> {
        Ok(())
    }
}
