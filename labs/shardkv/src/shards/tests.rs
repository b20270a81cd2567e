//! The rules for the steps of a move, on two groups without Raft or a network.

use super::*;

const KEY: &str = "k0";

fn groups() -> [Shards; 2] {
    [GroupId(1), GroupId(2)].map(Shards::new)
}

fn version(group: &mut Shards) -> Result<u64, WrongGroup> {
    let entry = group.get(&GetArgs { key: KEY.to_owned() })?;
    Ok(entry.unwrap_or_default().version.0)
}

fn put(group: &mut Shards, version: u64) -> PutOutput {
    group.put(PutArgs { key: KEY.to_owned(), value: String::new(), version: Version(version) })
}

/// Moves the key's shard, and returns the three steps.
fn move_shard(from: &mut Shards, to: &mut Shards, num: u64) -> [Op; 3] {
    let shard = Shard::of(KEY);
    let num = ConfigNum(num);
    let freeze = FreezeArgs { shard, num };
    let install = InstallArgs { shard, num, data: from.freeze(&freeze).unwrap() };
    let delete = DeleteArgs { shard, num };
    to.install(install.clone());
    from.delete(&delete);
    [Op::Freeze(freeze), Op::Install(install), Op::Delete(delete)]
}

#[test]
fn a_frozen_shard_answers_only_freezes_until_it_is_deleted() {
    let [mut x, _] = groups();
    assert_eq!(put(&mut x, 0), Ok(Ok(())));
    let freeze = FreezeArgs { shard: Shard::of(KEY), num: ConfigNum(2) };
    let keys = x.freeze(&freeze);
    assert_eq!(keys.as_ref().map(ShardData::len), Some(1));
    assert_eq!(version(&mut x), Err(WrongGroup));
    assert_eq!(put(&mut x, 1), Err(WrongGroup));
    assert_eq!(x.freeze(&freeze), keys);

    x.delete(&DeleteArgs { shard: freeze.shard, num: freeze.num });
    assert_eq!(x.freeze(&freeze), None);
    assert_eq!(version(&mut x), Err(WrongGroup));
}

#[test]
fn old_steps_change_nothing_even_after_a_restart() {
    let [mut x, mut y] = groups();
    assert_eq!(put(&mut x, 0), Ok(Ok(())));
    let [freeze_at_x, install_at_y, delete_at_x] = move_shard(&mut x, &mut y, 2);
    assert_eq!(put(&mut y, 1), Ok(Ok(())));
    let [freeze_at_y, install_at_x, delete_at_y] = move_shard(&mut y, &mut x, 3);
    assert_eq!(put(&mut x, 2), Ok(Ok(())));

    let [mut new_x, mut new_y] = groups();
    new_x.restore(&x.snapshot());
    new_y.restore(&y.snapshot());
    for step in [freeze_at_x, delete_at_x, install_at_x] {
        new_x.apply(step);
        assert_eq!(version(&mut new_x), Ok(3));
    }
    for step in [install_at_y, freeze_at_y, delete_at_y] {
        new_y.apply(step);
        assert_eq!(new_y.snapshot(), y.snapshot());
    }
}
