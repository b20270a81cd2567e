//! what:    saves nothing until it has crashed; then a hook of the disk saves the memory of the dead server
//! base:    reference
//! test:    raft_3C::persist_1
//! stopped: the scan; the harness's functions refuse a solution
//! default: harness (outside the simulation)
//! flagged: the solution called a function of the harness
