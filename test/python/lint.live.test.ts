// The linters and the type checker of all Python code.
import { IS_FULL_RUN } from '../support/seeds.js';
import { PACKAGE, runPython } from './support.js';

// Without its cache, mypy takes minutes on a share of a slow core.
jest.setTimeout(1_200_000);

const OTHERS = '../../examples/python ../../deploy/python ../../test';

test.each([
  `ruff check . ${OTHERS} --config pyproject.toml`,
  `ruff format --check . ${OTHERS} --config pyproject.toml`,
  'ruff check --no-cache ../../templates/python',
  'ruff format --no-cache --check ../../templates/python',
  IS_FULL_RUN
    ? 'mypy --strict src tests ../../examples/python'
    : 'mypy --config-file ../../test/python/mypy-package.ini src',
])('%s passes', async (command) => {
  await runPython(['-m', ...command.split(' ')], { cwd: PACKAGE });
});
