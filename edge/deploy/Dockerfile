# One executable: no shell, and not root. From the root of a checkout:
#
#   bun edge/deploy/executable.ts linux-x64          # or linux-arm64
#   docker build -f edge/deploy/Dockerfile -t rivulet out/executables
FROM gcr.io/distroless/cc-debian12:nonroot AS base

FROM base AS amd64
COPY --chmod=755 rivulet-linux-x64 /usr/local/bin/rivulet

FROM base AS arm64
COPY --chmod=755 rivulet-linux-arm64 /usr/local/bin/rivulet

# hadolint ignore=DL3006
FROM $TARGETARCH
# An empty folder of the user's own: a new volume takes its owner from it.
COPY --from=base --chown=65532:65532 /home/nonroot /data
USER 65532:65532
VOLUME /data
ENV RIVULET_DATA=/data
EXPOSE 7480 7490 9092
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s CMD ["rivulet", "status"]
ENTRYPOINT ["rivulet"]
CMD ["start", "--secure", "--http", "0.0.0.0:7480", "--kafka", "0.0.0.0:9092"]
