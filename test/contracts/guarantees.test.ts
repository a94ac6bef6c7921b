// docs/operations/guarantees.md shows what the promise suite enforces, and docs/internals/audit.md the audit's rules.
import { INVARIANTS, RULES } from '../../src/modules/views/audit/rules/invariants.js';
import { promisedTable } from '../promises/report.js';
import { generated, table } from '../support/generated.js';

it('promises exactly what the promise suite enforces', () => {
  generated('docs/operations/guarantees.md', 'promises', `${promisedTable()}\n`);
});

it('lists the invariant of every state', () => {
  const rows = Object.entries(INVARIANTS).map(([state, { requires }]) => [state, requires]);
  generated('docs/internals/audit.md', 'law', table(['State', 'Invariant'], rows));
});

it('lists every audit rule', () => {
  const rows = Object.entries(RULES).map(([name, rule]) => [
    `\`${name}\``,
    rule.invariant,
    rule.harm,
    'repair' in rule ? rule.repair : 'none; needs an operator',
  ]);
  generated('docs/internals/audit.md', 'rules', table(['Rule', 'Invariant', 'Harm', '`--repair`'], rows));
});
