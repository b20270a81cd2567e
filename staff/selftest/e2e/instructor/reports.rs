//! Reports on bugs in the references of Labs 1, 5 and 6, which the staff's clone has.

use super::course;
use testkit::Folder;

#[test]
#[ignore = "end to end"]
fn reports_start_from_what_was_lost() {
    let home = course();
    let labs = home.join("staff");
    let report = |file, old, new, test| {
        let _edit = labs.replace(file, old, new);
        labs.fails(&format!("LAB_SHRINK=no LAB_WHEN=no cargo test {test}"))
    };
    let (worker, read) =
        ("labs/mr/src/worker.rs", "let region = labfs::read(region_name(map, number))?;");
    let removes = "let Ok(region) = labfs::read(region_name(map, number)) else { continue };
        let _ = labfs::remove_file(region_name(map, number));";
    report(worker, read, removes, "-p mr-lab a_slow_worker").has("had removed it at");
    report(worker, ".push(value)", ".push(value + \"!\")", "-p mr-lab indexer")
        .has("which no map produces for this key");
    let delete = "self.call(old, from, &DeleteArgs { shard, num }, new)";
    report(
        "labs/shardkv/src/controller.rs",
        delete,
        "Ok(())",
        "-p shardkv-lab 5A::paused_at_every_call",
    )
    .has("Shard.Freeze; at G");
    // A sole voter loses its log, and so applies a second no-op at index 1.
    let saves = "if self.is_only_voter() {\n            self.persist();";
    let test = "-p raftext-lab learners_block_nothing";
    report("raft/src/replication.rs", saves, "if self.is_only_voter() {", test)
        .has("a server applied another command")
        .lacks("has the wrong term");
    check_report_of_an_uncommitted_configuration(&labs);
}

fn check_report_of_an_uncommitted_configuration(labs: &Folder) {
    // A leader that removes itself from a cluster of two commits that alone.
    let commits = "if self.configuration.voters.len() == 1 && !self.configuration.is_joint() {
        self.persist();
        self.commit_up_to(id.index);
    }";
    let append = r#"debug!(target: "log", "starts {id}");"#;
    let _bug = labs.replace("raft/src/replication.rs", append, &format!("{append} {commits}"));
    let view = "-> Option<ExtendedView> {";
    let empty = format!("{view} if true {{ return Some(ExtendedView::default()); }}");
    let _view = labs.replace("raft/src/extensions/handle.rs", view, &empty);

    let test = "cargo test -p raftext-lab a_removed_server_may_have_to_campaign";
    for (view, is_used) in [("yes", true), ("no", false)] {
        let report = labs.fails(&format!("LAB_VIEW={view} {test}"));
        report.has("while S0 and S1 are up and connected").lacks("during its own removal");
        report.has("#members-and-learners-6d").lacks("[committed]");
        assert_eq!(report.count("has reached only S") > 0, is_used, "{}", report.0);
        let run = timeline::run_of_file(&labs.read(&report.field("timeline"))).unwrap();
        let mut spans = run.tracks.iter().flat_map(|track| &track.spans);
        assert_eq!(spans.any(|span| span.label == "outside: {}"), is_used);
    }
}
