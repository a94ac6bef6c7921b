// `npm run night -- [NIGHT] [URGENT_REPOSITORY...]`: publishes the runs of one night to RabbitMQ, and prints outcomes.
import { existsSync, readFileSync } from 'node:fs';
import { connect } from 'amqplib';
import { describe, openPublisher, REPOSITORIES } from './publisher.ts';

const [night = new Date().toISOString().slice(0, 10), ...urgent] = process.argv.slice(2);

// `muster up` writes the addresses of its servers to this file.
const FILE = '.muster/env.json';
const { AMQP_URL, MUSTER_PREFIX } = {
  ...(existsSync(FILE) ? JSON.parse(readFileSync(FILE, 'utf8')) : {}),
  ...process.env,
};
if (!AMQP_URL) {
  console.error("There is no RabbitMQ to publish to. Run 'npx muster up' in another terminal, or set AMQP_URL.");
  process.exit(1);
}

const connection = await connect(AMQP_URL);
const publishNight = await openPublisher(await connection.createConfirmChannel(), {
  user: decodeURIComponent(new URL(AMQP_URL).username) || 'guest',
  prefix: MUSTER_PREFIX,
  onOutcome: (outcome) => console.log(describe(outcome)),
});
await publishNight(night, urgent);
console.log(`Published ${REPOSITORIES.length} runs. Their outcomes follow until you press Ctrl-C.`);
