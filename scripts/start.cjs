// `npm start`: prepares a fresh clone, and runs `muster demo`. Forwards arguments and signals to the demo, and exits
// with its exit code.
const { spawn } = require('node:child_process');
const { readFileSync } = require('node:fs');
const { constants } = require('node:os');
const { join } = require('node:path');
const { build, fail, installBuildDependencies, requireNode, root } = require('./install/prepare.cjs');

requireNode();
const firstStarters = starters();
// The servers come from the system's packages, so they are installed during npm's work and the build.
const servers = spawn(process.execPath, [join(__dirname, 'install/demo-servers.cjs'), ...process.argv.slice(2)], {
  stdio: ['ignore', 'ignore', 'inherit'],
});
servers.on('error', (error) => fail(`The search for the servers could not be started: ${error.message}`));
servers.on('exit', (code) => (code === 0 ? runDemo() : process.exit(code ?? 1)));
installBuildDependencies();
if (build() !== 0) fail('The build failed, so there is nothing to start. Next: `npm run typecheck`.');

function runDemo() {
  const demo = spawn(process.execPath, [join(root, 'dist/interfaces/cli/main.js'), 'demo', ...process.argv.slice(2)], {
    cwd: root,
    // The IPC channel carries no messages. It closes if this process is killed, which notifies the demo.
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  });
  // The listeners also keep this process alive until the demo has cleaned up, so that the prompt does not return early.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => demo.kill(signal));
  // If npm is killed, its shell exits or keeps waiting, and the demo would continue unattended.
  if (process.env.npm_lifecycle_event === 'start') {
    setInterval(() => starters() === firstStarters || demo.kill('SIGTERM'), 300).unref();
  }
  demo.on('error', (error) => fail(`The demo could not be started: ${error.message}`));
  demo.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
}

/** The parent processes: npm's script shell and, if /proc shows it, npm itself. */
function starters() {
  const shell = `/proc/${process.ppid}`;
  try {
    // If the shell exec'd this process, npm is the parent. Its ancestors may exit, as under nohup.
    if (readFileSync(`${shell}/comm`, 'utf8') !== 'sh\n') return `${process.ppid}`;
    return `${process.ppid} ${/^PPid:.*$/m.exec(readFileSync(`${shell}/status`, 'utf8'))}`;
  } catch {
    return `${process.ppid}`;
  }
}
