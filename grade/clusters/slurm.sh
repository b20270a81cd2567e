#!/usr/bin/env bash
# Runs every graded test on 1,000 seeds on a Slurm cluster, as a job array:
#
#   cargo fetch --locked && cargo build --locked -p grade
#   sbatch --array=1-16 grade/clusters/slurm.sh          starts 16 shards
#   grade merge target/sweep-*.json                      when all jobs have ended
#
# Logs and results go to target/, because any other new file would count as a change of the sources. To repeat one
# shard, use `scontrol requeue`, or `sbatch --array=3 grade/clusters/slurm.sh --shard 3/16`.
#
# Slurm's variables select the shard of each job (SLURM_ARRAY_TASK_ID, _COUNT, _MIN, _STEP). Before the time limit,
# Slurm sends SIGTERM, and the sweep writes its results so far.
#SBATCH --job-name=raftlab-sweep
#SBATCH --cpus-per-task=4
#SBATCH --mem=4G
#SBATCH --time=01:00:00
#SBATCH --signal=B:TERM@60
#SBATCH --output=target/sweep-%a.log
set -euo pipefail
cd "${SLURM_SUBMIT_DIR:-.}"
# Nodes often have no network. They find the crates that `cargo fetch` has put in the shared home folder.
export CARGO_NET_OFFLINE=true
# Each job has its own target folder, because jobs on a shared file system would wait for each other's builds.
export CARGO_TARGET_DIR="${TMPDIR:-/tmp}/raftlab-$UID-$SLURM_ARRAY_TASK_ID"
exec target/debug/grade sweep \
    --runs "${RUNS:-1000}" --jobs "${SLURM_CPUS_PER_TASK:-1}" --out "target/sweep-$SLURM_ARRAY_TASK_ID.json" "$@"
