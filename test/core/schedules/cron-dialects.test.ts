// A cron expression fires as it does in the scheduler that it comes from, or is refused with the form to write.
import { useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const add = (cron: string) =>
  world.client.schedules.add({ name: 's', cron, task: { capability: 'x' } }, { replace: true });
async function firstTimes(cron: string): Promise<string[]> {
  await add(cron);
  const times = await world.client.schedules.moments('s', 2);
  return times.map((at) => new Date(at).toUTCString().replace(/ 2026|:00 GMT/g, ''));
}

it.each([
  ['0 0 1-7 * */7', ['Sun, 04 Jan 00:00', 'Sun, 01 Feb 00:00']],
  ['0 0 */2 * 1', ['Mon, 05 Jan 00:00', 'Mon, 19 Jan 00:00']],
  ['0 10 * * ? *', ['Thu, 01 Jan 10:00', 'Fri, 02 Jan 10:00']],
  ['0 10 ? * 2-3 *', ['Mon, 05 Jan 10:00', 'Tue, 06 Jan 10:00']],
  ['0 10 ? * MON-FRI *', ['Thu, 01 Jan 10:00', 'Fri, 02 Jan 10:00']],
  ['0 0 12 ? * 6#3', ['Fri, 16 Jan 12:00', 'Fri, 20 Feb 12:00']],
])("refuses '%s', and suggests a form with the times that were meant", async (cron, times) => {
  const { code, message } = await add(cron).then(Object, (error) => error);
  expect(code).toBe('INVALID_INPUT');
  expect(await firstTimes(/write '([^']+)'/.exec(message)![1]!)).toEqual(times);
});

it.each([
  ['0/5 9 * * *', ['Thu, 01 Jan 09:00', 'Thu, 01 Jan 09:05']],
  ['0 0 2 * 1', ['Fri, 02 Jan 00:00', 'Mon, 05 Jan 00:00']],
  ['0 9 */2 * *', ['Thu, 01 Jan 09:00', 'Sat, 03 Jan 09:00']],
  ['0 0 12 ? * MON', ['Mon, 05 Jan 12:00', 'Mon, 12 Jan 12:00']],
  ['0 0 12 * * ?', ['Thu, 01 Jan 12:00', 'Fri, 02 Jan 12:00']],
  ['0 12 ? * 1', ['Mon, 05 Jan 12:00', 'Mon, 12 Jan 12:00']],
])("accepts '%s'", async (cron, times) => {
  expect(await firstTimes(cron)).toEqual(times);
});
