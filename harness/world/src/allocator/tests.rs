use super::*;

#[global_allocator]
static ALLOCATOR: Cached = Cached;

#[test]
fn contents_survive_growing_and_shrinking_through_every_class() {
    let mut lists = [Vec::new(), Vec::new()];
    for size in (1..2 * STEP * CLASSES).chain((1..2 * STEP * CLASSES).rev()) {
        for (byte, list) in (1_u8..).zip(&mut lists) {
            list.resize(size, byte);
            list.shrink_to_fit();
            assert!(list.iter().all(|found| *found == byte));
        }
    }
}

#[test]
fn strict_alignment_is_respected() {
    #[repr(align(128))]
    struct Aligned(u8);
    let blocks = std::hint::black_box([0; 32].map(|byte| Box::new(Aligned(byte))));
    assert!(blocks.iter().all(|block| std::hint::black_box(&raw const block.0).addr() % 128 == 0));
}

#[test]
fn a_thread_keeps_a_limited_number_of_blocks_until_it_ends() {
    let free_many = || drop(std::hint::black_box(vec![Box::new([0_u8; STEP]); 2 * KEPT]));
    let leak_kept = || LISTS.with(|lists| std::iter::from_fn(|| lists[0].pop()).count());
    free_many();
    assert_eq!(leak_kept(), KEPT);
    free_many();
    drop(Owner);
    free_many();
    assert_eq!(leak_kept(), 0);
}
