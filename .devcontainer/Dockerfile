# The Debian in which scripts/container and editors build and test. The clone is mounted at /concordat.
ARG BASE=debian:13-slim

# With it the scripts install the compilers and runtimes, into the user's home.
FROM mambaorg/micromamba:2 AS micromamba

# The packages of scripts/demo.
FROM ${BASE} AS small
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY scripts/setup /setup/scripts/
COPY scripts/install /setup/scripts/install
# Some packages fail without the folder of manual pages, which slim images remove.
RUN mkdir -p /usr/share/man/man1 \
    && /setup/scripts/setup --debian demo venv history \
    && apt-get -qq install -y --no-install-recommends socat sudo tini >/dev/null \
    && apt-get clean \
    && useradd --create-home --shell /bin/bash --uid 1000 developer \
    && echo 'developer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/developer \
    && git config --system safe.directory /concordat
ENV LANG=C.UTF-8
WORKDIR /concordat
# tini collects ended processes, and passes a signal to the whole group of the command, as a terminal does.
ENTRYPOINT ["tini", "-g", "--"]
CMD ["bash"]

# The packages of all tests.
FROM small AS all
RUN /setup/scripts/setup --debian && apt-get clean
