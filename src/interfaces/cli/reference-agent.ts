/** Entry point of a sample agent process: `node dist/cli/reference-agent.js code-review [agent id]`. */

import { runProcess, writeLine } from './runtime/run-process.js';
import { samples } from './samples/load.js';
import { startReferenceAgent } from './samples/start.js';

const id = process.argv[2] ?? '';
const copy = process.argv[3] ?? id;
const { deployableAgents } = samples();
const agent = deployableAgents.get(id);

if (agent === undefined) {
  const known = [...deployableAgents.keys()].join(', ');
  writeLine(`There is no sample agent '${id}', so nothing was started. Next: use one of ${known}.`);
  process.exitCode = 2;
} else {
  void runProcess(async () => {
    const running = await startReferenceAgent(agent, copy, { signals: false }, writeLine);
    await agent.resume(running, writeLine);
    return {
      async stop() {
        await running.stop();
        await agent.cleanUp();
      },
    };
  });
}
