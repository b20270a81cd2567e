#!/usr/bin/env bash
# Grades a class on a Slurm cluster, as a job array. The arguments are those of `grade run`, without --out:
#
#   cargo fetch --locked && cargo build --locked -p grade
#   (umask 077; openssl rand -hex 16 > ../secret)
#   (umask 077; sbatch --array=1-16 grade/clusters/slurm-class.sh ../submissions/* --secret-file ../secret)
#   grade merge target/shards/* --out ../graded          when all jobs have ended
#
# The umask keeps the secret and the logs, which list scores, private. The nodes need Landlock or user namespaces.
#
# A job that is requeued resumes where it stopped. To repeat one shard by hand, use --array=3, and add --shard 3/16 to
# the arguments. Delete target/shards before the next grading.
#SBATCH --job-name=raftlab-class
#SBATCH --cpus-per-task=4
#SBATCH --mem=6G
#SBATCH --time=02:00:00
#SBATCH --signal=B:TERM@60
#SBATCH --requeue
#SBATCH --output=target/class-%a.log
set -euo pipefail
cd "${SLURM_SUBMIT_DIR:-.}"
# Nodes often have no network. They find the crates that `cargo fetch` has put in the shared home folder.
export CARGO_NET_OFFLINE=true
exec target/debug/grade run --jobs "${SLURM_CPUS_PER_TASK:-1}" --out "target/shards/$SLURM_ARRAY_TASK_ID" "$@"
