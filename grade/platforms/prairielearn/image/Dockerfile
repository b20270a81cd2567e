# PrairieLearn's grader. It contains only the handout and the grader, so it can be public.
FROM ubuntu:24.04
COPY source /autograder/source
RUN bash /autograder/source/setup.sh
