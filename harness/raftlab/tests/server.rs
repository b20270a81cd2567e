//! A program that runs no scenario keeps libc's functions, even though it has the `test` feature.

#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![expect(unsafe_code, reason = "only the dynamic linker knows libc's functions")]

#[test]
fn a_server_does_not_link_the_hooks() {
    assert_eq!(raftlab::net::Service::new().methods().count(), 0);
    let linked = [
        (c"syscall", libc::syscall as *const ()),
        (c"sched_yield", libc::sched_yield as *const ()),
    ];
    for (name, function) in linked {
        // SAFETY: the name ends with a zero byte.
        let of_libc = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
        assert_eq!(function.addr(), of_libc.addr(), "{name:?}");
    }
}
