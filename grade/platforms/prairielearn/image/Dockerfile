# PrairieLearn's grader. It contains only what students get, so it can be public.
FROM ubuntu:24.04
COPY source /autograder/source
RUN bash /autograder/source/setup.sh
