// The agent request on DBOS: a worker, or the client that enqueues and reads it. The client is a DBOS process too, since
// DBOSClient only polls a stream, once a second.
const { setTimeout: pause } = require('node:timers/promises');
const { DBOS } = require('@dbos-inc/dbos-sdk');
const { actor } = require('../actor.cjs');
const { check, readers, readTool, scriptedModel, subtasks, toolLoop } = require('../agent-request.cjs');
const { DeltaJoiner } = require('../../dist/integrations/ai/delta-joiner.js');
const { systemClock } = require('../../dist/base/time/clock.js');

/** The time before each write, as in Muster's writer. One transaction for each token would cost DBOS more. */
const roundMs = (writes) => (writes < 3 ? 20 : 60);
const POLL_MS = 100;
const QUEUE = 'requests';

/** Joins deltas as Muster does, writes the parts to the workflow's stream in batches, and resolves to all of them. */
async function relay(stream, onPart) {
  const parts = [];
  let isOver = false;
  const ended = {};
  ended.promise = new Promise((resolve) => (ended.resolve = resolve));
  const write = async () => {
    for (let [sent, writes] = [0, 0]; !isOver || sent < parts.length; writes++) {
      if (!isOver) await Promise.race([pause(roundMs(writes)), ended.promise]);
      const batch = parts.slice(sent);
      sent = parts.length;
      if (batch.length > 0) await DBOS.writeStream('chunks', batch);
    }
  };
  const written = write();
  const joiner = new DeltaJoiner(systemClock, (part) => {
    parts.push(part);
    onPart(part);
  });
  for await (const part of stream) joiner.add(part);
  isOver = true;
  ended.resolve();
  await written;
  return parts;
}

/** Each call is a step. The SDK receives the text live, and the tool call once the step is stored. */
const durableModel = (model) => ({
  ...model,
  async doStream(options) {
    const isHeld = ({ type }) => type === 'tool-call' || type === 'finish';
    const start = async (out) => {
      const call = async () => {
        const parts = await relay((await model.doStream(options)).stream, (part) => isHeld(part) || out.enqueue(part));
        return { text: parts.map(({ delta = '' }) => delta).join(''), held: parts.filter(isHeld) };
      };
      for (const part of (await DBOS.runStep(call, { name: 'model' })).held) out.enqueue(part);
      out.close();
    };
    return { stream: new ReadableStream({ start: (out) => void start(out).catch((error) => out.error(error)) }) };
  },
});

const child = DBOS.registerWorkflow(check, { name: 'check' });
const request = DBOS.registerWorkflow(
  async (tokenMs) => {
    const lines = [];
    const run = async (work) => {
      const output = await work();
      await DBOS.writeStream('logs', lines.splice(0));
      await DBOS.writeStream('chunks', [{ type: 'tool-result', output }]);
      return output;
    };
    const read = readTool(
      (line) => lines.push(line),
      (work) => DBOS.runStep(() => run(work), { name: 'read' }),
    );
    const answer = await toolLoop(durableModel(scriptedModel(tokenMs)), { read }).text;
    const handles = await Promise.all(subtasks((n) => DBOS.startWorkflow(child)(n)));
    for (const handle of handles) await handle.getResult();
    await DBOS.closeStream('chunks');
    return answer;
  },
  { name: 'request' },
);

actor({
  async open(url, workerId) {
    const role = { executorID: workerId ?? 'client', listenQueues: workerId === undefined ? [] : [QUEUE] };
    DBOS.setConfig({
      name: 'bench',
      systemDatabaseUrl: url,
      logLevel: 'error',
      enableOTLP: false,
      systemDatabasePoolSize: 20,
      ...role,
    });
    await DBOS.launch();
    await DBOS.registerQueue(QUEUE, { minPollingIntervalMs: POLL_MS });
  },
  ...readers(async function* (tokenMs) {
    const handle = await DBOS.startWorkflow(request, { queueName: QUEUE })(tokenMs);
    for await (const batch of DBOS.readStream(handle.workflowID, 'chunks')) yield* batch;
    await handle.getResult({ pollingIntervalMs: POLL_MS });
  }),
  close: () => DBOS.shutdown(),
});
