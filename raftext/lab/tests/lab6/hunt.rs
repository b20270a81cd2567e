use raftext_lab::{generated, lab};

/// Raft's properties hold and no read is stale, under any faults, while leaders change the membership and transfer
/// leadership (3.10, 4, 6.4).
#[test]
fn raftext() {
    lab("hunt", "hunt in a changing cluster").hunted().run(|cluster| {
        generated::hunt(cluster);
    });
}
