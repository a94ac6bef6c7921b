// A process with secrets in its settings, environment, tasks and errors, which logs and traces everything. It exits
// when its stdin closes.

import { agent } from '../../src/app/agent/define.js';
import { connect } from '../../src/app/client/connect.js';
import { serve } from '../../src/app/client/serve.js';
import { capability } from '../../src/core/worker/capability.js';

async function main(): Promise<void> {
  const manager = await serve();
  const client = await connect({ name: 'planter' });
  const leak = capability('leak').handle((_, context) => {
    context.log.info('signed in with token=canary-log-text', {
      password: 'canary-log-field',
      url: 'redis://:canary-log-url@h',
    });
    throw Object.assign(new Error('amqp://u:canary-error-url@h said no to Authorization: Bearer canary-error-bearer'), {
      password: 'canary-error-field',
    });
  });
  const running = await agent('leaky', leak).start(client);
  process.stdin.on('end', () => {
    void running
      .stop()
      .then(() => manager.stop())
      .then(() => process.exit(0));
  });
  process.stdin.resume();
  console.log('ready');
}

void main();
