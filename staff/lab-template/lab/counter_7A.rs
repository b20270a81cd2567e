use std::sync::Arc;

use counter::Next;
use labworld::{Env, Failure, Premise, Running, ServerId, UNRELIABLE, World};

use crate::lab;

const ANSWERS_TWICE: Premise = Premise::new("a client gets two numbers", "that the server answers");

#[test]
fn numbers_grow() {
    lab("7A", "numbers grow").worth(4, &[ANSWERS_TWICE]).run(|world| scenario(world, false));
}

#[test]
fn numbers_grow_across_crashes() {
    lab("7A", "crashes").worth(6, &[ANSWERS_TWICE]).run(|world| scenario(world, true));
}

fn scenario(world: &World, crashes: bool) {
    let boot = |env: Env| -> Arc<dyn Running> { Arc::new(counter::start(env.persister)) };
    let (group, server) = (world.start_group("", 1, boot), ServerId(0));
    let client = world.client();
    world.set_conditions(UNRELIABLE);
    world.set_deadline_hint("that the handler returns");

    let mut last = None;
    for _ in 0..20 {
        if crashes {
            group.restart(server);
            group.connect(server);
        }
        // Shrinking may leave an operation out, and the network may lose it.
        let answer = client.operation("next", || client.end("S0").call(&Next));
        let Some(Ok(number)) = answer else { continue };
        let Some(last) = last.replace(number) else { continue };
        world.witness(ANSWERS_TWICE);
        if number <= last {
            Failure::safety("a number did not grow")
                .expected("each number is greater than all earlier ones")
                .observed(format!(
                    "{server} gave {} the number {number} after {last}",
                    client.name()
                ))
                .hint("what is saved before a reply, and what is read at a start")
                .always()
                .raise();
        }
    }
}
