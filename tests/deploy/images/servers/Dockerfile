# Kafka and PostgreSQL for machines that reach no registry. They read the environment variables that the tests
# give to apache/kafka and postgres, so the tests start them in the same way. `make test-containers` builds them.
ARG TRIAL_IMAGE=localhost/garant-trial:dev

FROM ${TRIAL_IMAGE} AS kafka
COPY kafka.sh /
ENTRYPOINT ["sh", "/kafka.sh"]

FROM ${TRIAL_IMAGE} AS postgres
COPY postgres.sh /
ENTRYPOINT ["sh", "/postgres.sh"]
CMD ["postgres"]
