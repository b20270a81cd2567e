<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="raftlab: ada" tests="5" skipped="0" failures="2" errors="2">
    <testsuite name="3A" tests="2" skipped="0" errors="0" failures="1">
        <testcase name="raft_3A::a" classname="lab" time="1.000"/>
        <testcase name="raft_3A::b" classname="lab" time="1.000">
            <failure message="2 of 4 seeds" type="missing">2 of 4 seeds passed

the process ended during a run
  expected   the process runs until the tester reaches a verdict
  observed   ]]&gt;&lt;/failure&gt; ```` \u{1} &lt;b&gt; | $X ::set-output
             =1+1
  hint       check for code that ends or stalls the whole process: exit, abort, infinite recursion, or a panic in a
             destructor
  rerun      LAB_SEED=0x2 cargo test raft_3A::b -- --exact</failure>
        </testcase>
        <system-err>This code has been flagged for manual review:
  raft/src/lib.rs:3: static (shared by all servers of a cluster)</system-err>
    </testsuite>
    <testsuite name="3B" tests="2" skipped="0" errors="1" failures="1">
        <testcase name="hidden 3B.1" classname="lab" time="1.000">
            <failure message="3 of 4 seeds" type="missing"></failure>
        </testcase>
        <testcase name="raft_3B::d" classname="lab" time="0.000">
            <error message="0 of 4 seeds" type="missing">not finished: the grader stopped before completing it</error>
        </testcase>
    </testsuite>
    <testsuite name="4A" tests="1" skipped="0" errors="1" failures="0">
        <testcase name="kvraft_4A::e" classname="lab" time="0.000">
            <error message="0 of 4 seeds" type="missing">kvraft/src was not handed in</error>
        </testcase>
    </testsuite>
</testsuites>
