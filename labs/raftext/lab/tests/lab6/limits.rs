use raftext_lab::lab;

/// A removed server may be stopped as soon as any service has received the new configuration. The cluster must keep
/// working, even if the leader crashes at the same time.
///
/// This cannot be guaranteed if configurations take effect only when they are applied. The followers may not know that
/// the removal is committed, so a candidate would still need votes from three of the four old voters (4.1).
#[test]
fn a_removed_server_may_be_stopped_immediately() {
    lab("limits", "a server is stopped right after its removal").servers(4).run(|cluster| {
        let leader = cluster.expect_calm();
        let removed = cluster.after(leader, 1);

        // Remove a follower. As soon as a server delivers the new configuration, crash the removed follower and the
        // leader. The two survivors are a majority of the three new voters, but not of the four old ones.
        cluster.expect_change_to(&cluster.all_but(&[removed]), &[]);
        cluster.crash(leader);
        cluster.crash(removed);
        cluster.expect_progress(
            "two of the three voters that are left are connected",
            "whether a configuration takes effect when it is appended. If it does only when it is \
             applied, this is a known limit",
        );
    });
}
