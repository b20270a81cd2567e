use raftext_lab::{generated, lab};

/// Injects arbitrary faults while leaders change the membership and transfer leadership. Raft's properties must hold
/// throughout, and no read may be stale (dissertation 3.10, 4, 6.4).
#[test]
fn raftext() {
    lab("hunt", "hunt in a changing cluster").hunted().run(|cluster| {
        generated::hunt(cluster);
    });
}
