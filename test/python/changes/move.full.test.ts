// `muster release move --code` for a Python agent.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { environmentOf, muster } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { aFolder } from '../../support/muster-program.js';
import { world } from '../../support/world.js';
import { killPythons, PACKAGE, pythonPath, spawnPython } from '../support.js';

const shop = (release: string, parameters: string) => `
from muster import Agent, Flow

agent = Agent("shop-${release}", release="${release}")

@agent.workflow
async def order(flow: Flow, ${parameters}):
    await flow.step("book", lambda: 1)
    await flow.approve("ship", "Ship?")
    return "${release}"

agent.run()
`;

it('moves the work that the file of the target fits, and says why no agent can check it', async () => {
  const w = await world();
  await w.manager();
  const { api } = await serving(w.client);
  try {
    const cwd = aFolder();
    const deploy = async (release: string, parameters: string): Promise<void> => {
      writeFileSync(join(cwd, `${release}.py`), shop(release, parameters));
      await (await spawnPython([`${release}.py`], { cwd, api: api.url })).printed('is running');
    };
    await deploy('r1', 'item: str, region: str = "eu"');
    const submit = async (input: object): Promise<string> => {
      const { id } = await w.client.submit('order', input);
      await eventually(
        () => w.client.task(id),
        (task) => task?.status === 'suspended',
      );
      return id;
    };
    const [fits, lacks] = await Promise.all([submit({ item: 'a', region: 'us' }), submit({ item: 'a' })]);
    const queued = await w.client.submit('order', { item: 'a' }, { delayMs: 3_600_000 });
    await deploy('r2', 'item: str, region: str');
    const env = { ...environmentOf(w), PYTHONPATH: join(PACKAGE, 'src') };
    const [file, python] = [join(cwd, 'r2.py'), await pythonPath()];

    const checked = await muster(['workflow', 'check', file, '--python', python], env);
    expect(checked).toMatchObject({ code: 1, out: expect.stringMatching(/no longer accepted: 1 task/) });
    expect(checked.out).toContain(queued.id);

    const [, suggested] = /Run 'muster (.*) FILE'/.exec((await muster(['release', 'move', 'r1'], env)).out)!;
    const { out } = await muster([...suggested!.split(' '), file, '--python', python], env);
    expect(out).toMatch(new RegExp(`misfit.*${lacks}.*Moved 1 task to r2`, 's'));
    await w.client.approve(fits);
    expect(await w.client.result(fits)).toBe('r2');
  } finally {
    await killPythons();
    await api.stop();
    await w.close();
  }
});
