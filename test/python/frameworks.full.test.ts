// The Python package's own tests of its adapters for LangGraph and Pydantic AI.
import { FRAMEWORK_TESTS, killPythons, PACKAGE, PYTEST, runPython } from './support.js';

// One test is a whole run of pytest, which takes minutes on a share of a slow core.
jest.setTimeout(600_000);

afterAll(killPythons);

test.each(FRAMEWORK_TESTS)('%s passes', async (file) => {
  await runPython([...PYTEST, file], { cwd: PACKAGE });
});
