// The agent request with nothing stored or sent: this process runs the loop, and reads its stream.
const { actor } = require('../actor.cjs');
const { check, readers, readTool, scriptedModel, subtasks, toolLoop } = require('../agent-request.cjs');
const { DeltaJoiner } = require('../../dist/integrations/ai/delta-joiner.js');
const { systemClock } = require('../../dist/base/time/clock.js');

/** The other sides join deltas too. Otherwise what that saves would be subtracted from their overhead. */
const joining = (model) => ({
  ...model,
  async doStream(options) {
    const { stream } = await model.doStream(options);
    const start = async (out) => {
      const joiner = new DeltaJoiner(systemClock, (part) => out.enqueue(part));
      for await (const part of stream) joiner.add(part);
      out.close();
    };
    return { stream: new ReadableStream({ start }) };
  },
});

actor({
  open: () => undefined,
  ...readers(async function* (tokenMs) {
    yield* toolLoop(joining(scriptedModel(tokenMs)), { read: readTool(() => undefined) }).fullStream;
    await Promise.all(subtasks(check));
  }),
  close: () => undefined,
});
