// The part of the suite that CI runs. To see what the judges saw: npm run test:promises -- 'TITLE OF THE TEST'
import { describeWithPostgres } from '../support/postgres.js';
import { sampleOf, seedOr } from '../support/seeds.js';
import { DISTURBANCE_NAMES } from './disturbances.js';
import { stopLaunchers } from './installation/processes.js';
import { drawPlans, needsServers, type Plan, parsePlan, planText } from './plan.js';
import { story } from './report.js';
import { runPlan } from './result.js';
import { WAY_NAMES } from './ways/index.js';

jest.setTimeout(240_000);
afterAll(stopLaunchers);

const seed = seedOr(1);
const KILLS = 'kill@plan kill@credit kill@decide kill@refund kill@answer';
/** Effects that end beside a failure, or after the end of their turn. */
const UNFINISHED_WORK = [
  'chat outage@answer',
  'chat cancel@credit',
  'python-langgraph outage@answer',
  'python-langgraph redis-lost@refund',
  ...['handler', 'langgraph-js', 'python-langgraph'].map((way) => `${way} failing-tool@credit`),
];
const plans = [
  ...sampleOf(UNFINISHED_WORK).map(parsePlan),
  ...sampleOf(['http incompatible@approval', 'workflow incompatible@approval redis-lost@approved']).map(parsePlan),
  ...sampleOf(['kill@refund', 'cancel@approval', 'replay@refund']).map((at) => parsePlan(`single-attempt ${at}`)),
  // There are more disturbances than ways, and the fixed seed omits this one.
  parsePlan('handler queue@queued'),
  // Every way with one disturbance. The full run also has every way undisturbed.
  ...WAY_NAMES.flatMap((way, i) => {
    const [undisturbed, ...disturbed] = drawPlans(way, seed, 0);
    return sampleOf([disturbed[(i + seed) % DISTURBANCE_NAMES.length]!, undisturbed!]);
  }),
  ...sampleOf(['pydantic-ai', 'langgraph-js'], 0).map((way) => parsePlan(`${way} ${KILLS}`)),
];

const testAll = (some: readonly Plan[]) => () =>
  it.each([...new Set(some.map(planText))])('%s', async (text) => {
    const result = await runPlan(parsePlan(text));
    expect(result.failures.map((failure) => `${failure}\n${story(result)}`)).toEqual([]);
  });

describe('in memory', testAll(plans.filter((plan) => !needsServers(plan))));
describeWithPostgres('on servers', testAll(plans.filter(needsServers)));
