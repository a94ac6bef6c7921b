// Runs `muster access apply` in the setup Job. Kubernetes cannot percent-encode a Secret, so the administrators' logins
// are added to the URLs here.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { writeFileSync } = require('node:fs');
const { connect } = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');

const { env } = process;
const ownServers = JSON.parse(env.SETUP_WAIT_FOR);
const log = (level, msg) => console.error(JSON.stringify({ level, time: new Date(), component: 'setup', msg }));

function addLogin(setting, server) {
  const login = ['_ADMIN_USER', '_ADMIN_PASSWORD'].map((part) => env[server + part]);
  if (login.includes(undefined)) return;
  // A Secret that was made from a file ends with a line break. The chart's RabbitMQ and Redis keep it in their password.
  const isExact = server !== 'POSTGRES' && ownServers.some((address) => address.includes(`-${server.toLowerCase()}:`));
  const encoded = login.map((text) => encodeURIComponent(isExact ? text : text.replace(/[\r\n]+$/, '')));
  env[setting] = env[setting].replace('://', () => `://${encoded.join(':')}@`);
}

const listens = (host, port) =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 3000 });
    const end = (result) => () => {
      socket.destroy();
      resolve(result);
    };
    socket.on('connect', end(true)).on('timeout', end(false)).on('error', end(false));
  });

async function main() {
  for (const address of ownServers) {
    log('info', `Waiting for ${address}`);
    while (!(await listens(...address.split(':')))) await sleep(2000);
  }
  addLogin('MUSTER_MANAGEMENT_URL', 'RABBITMQ');
  addLogin('REDIS_URL', 'REDIS');
  addLogin('MUSTER_POSTGRES_URL', 'POSTGRES');
  const args = process.argv.slice(1);
  writeFileSync(args[args.indexOf('--agents') + 1], env.SETUP_ROSTER);
  const [status] = await once(spawn('muster', args, { stdio: 'inherit' }), 'exit');
  if (status === 2 && !args.includes('--rotate')) log('error', 'In the chart, the value passwords.rotate adds --rotate.');
  process.exitCode = status ?? 1;
}

// This is PID 1, which has no default reaction to signals. Its end also ends the command.
process.on('SIGTERM', () => process.exit(143));
main();
