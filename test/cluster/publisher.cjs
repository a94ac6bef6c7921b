// A plain AMQP publisher. It runs in the manager's pod, which can reach RabbitMQ wherever that is.
// The first line of its input is its login, and each further line a task. It prints the id of each confirmed task.
const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { connect } = require('amqplib');

const { AMQP_URL, MUSTER_AMQP_CA, MUSTER_PREFIX } = process.env;

async function main() {
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const url = Object.assign(new URL(AMQP_URL), JSON.parse((await lines.next()).value));
  const connection = await connect(url.href, MUSTER_AMQP_CA ? { ca: readFileSync(MUSTER_AMQP_CA) } : {});
  const channel = await connection.createConfirmChannel();
  channel.on('return', ({ properties }) => {
    throw new Error(`RabbitMQ returned the task ${properties.messageId}.`);
  });
  for await (const line of lines) {
    const { id, capability } = JSON.parse(line);
    const properties = { messageId: id, contentType: 'application/json', persistent: true, mandatory: true };
    channel.publish(`${MUSTER_PREFIX}.task`, `task.${capability}.p2`, Buffer.from(line), properties);
    await channel.waitForConfirms();
    console.log(id);
  }
  await connection.close();
}

main();
