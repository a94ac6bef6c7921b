// Starts a private Jaeger on loopback. conda-forge has only Jaeger 1.31, which does not accept OTLP.
const { spawn } = require('node:child_process');
const { join } = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { condaEnvironment, onPath } = require('./conda.cjs');
const { freePorts, respondsWith } = require('../../dist/interfaces/local/ports.js');

const JAEGER = 'jaeger-all-in-one';
/** By default, each of these servers listens on all addresses. */
const UNUSED_SERVERS = [
  'admin.http.host-port',
  'http-server.host-port',
  'query.grpc-server.host-port',
  'processor.jaeger-binary.server-host-port',
  'processor.jaeger-compact.server-host-port',
  'processor.zipkin-compact.server-host-port',
];

async function startJaeger() {
  const program = onPath(JAEGER) ?? join(condaEnvironment('jaeger', [JAEGER], [JAEGER]), 'bin', JAEGER);
  const [ui, collector, grpc] = await freePorts([undefined, undefined, undefined]);
  const flags = [
    `--query.http-server.host-port=127.0.0.1:${ui}`,
    `--collector.http-server.host-port=127.0.0.1:${collector}`,
    `--collector.grpc-server.host-port=127.0.0.1:${grpc}`,
    `--reporter.grpc.host-port=127.0.0.1:${grpc}`,
    ...UNUSED_SERVERS.map((flag) => `--${flag}=127.0.0.1:0`),
    '--log-level=error',
  ];
  // Jaeger would send spans of its own to a default port.
  const env = { ...process.env, JAEGER_DISABLED: 'true' };
  const child = spawn(program, flags, { env, stdio: ['ignore', 'inherit', 'inherit'] });
  while (!(await respondsWith(ui, '', () => true))) {
    if (child.exitCode !== null) throw new Error(`${program} exited with ${child.exitCode}`);
    await sleep(100);
  }
  return {
    url: `http://127.0.0.1:${ui}`,
    collectorUrl: `http://127.0.0.1:${collector}/api/traces`,
    stop: () => child.kill(),
  };
}

module.exports = { startJaeger };
