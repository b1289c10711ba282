//! The lines and the log of a child.

use std::process::Command;

use testkit::{Child, PATIENCE};

fn shell(script: &str) -> Child {
    Child::spawn_with_log(Command::new("sh").args(["-c", script])).unwrap()
}

#[tokio::test]
async fn the_output_of_a_child_process_has_its_unread_stdout_and_all_its_stderr() {
    let child =
        shell("read word; echo noise; echo got $word; cat; echo rest; echo bye >&2; exit 3");
    child.say("hello").await.unwrap();
    assert_eq!(child.line_after("got ", PATIENCE).await.unwrap(), "hello");
    let output = child.output(PATIENCE).await.unwrap();
    assert_eq!(output.stdout, b"rest\n");
    assert_eq!(output.stderr, b"bye\n");
    assert_eq!(output.status.code(), Some(3));
}

#[tokio::test]
async fn waiting_for_a_log_line_of_a_child_process_returns_each_match_once() {
    let child = shell("printf 'step 1\\nnoise\\nstep 2\\n' >&2");
    assert_eq!(child.logged("step", PATIENCE).await.unwrap(), "step 1");
    assert_eq!(child.logged("step", PATIENCE).await.unwrap(), "step 2");
    let error = child.logged("step", PATIENCE).await.unwrap_err();
    assert!(error.to_string().contains("has ended"), "{error}");
}
