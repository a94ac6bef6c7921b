// What holds a step back before it starts, and in which order.
import { type Admission, type Circumstances, decideAdmission } from '../../../src/core/workflows/engine/admission.js';
import type { CodeStep } from '../../../src/core/workflows/engine/step.js';

const ALL: Circumstances = { isDoubted: true, isPaused: true, mayHandOver: true, isOnTrial: true };
const step = (fields: Partial<CodeStep<void>> = {}): CodeStep<void> => ({
  kind: 'step',
  name: 'charge',
  act: () => undefined,
  read: () => undefined,
  ...fields,
});

it.each<[Admission, Partial<Circumstances>]>([
  ['examine', {}],
  ['pause', { isDoubted: false }],
  ['hand-over', { isDoubted: false, isPaused: false }],
  ['trial', { isDoubted: false, isPaused: false, mayHandOver: false }],
  ['start', { isDoubted: false, isPaused: false, mayHandOver: false, isOnTrial: false }],
])('decides on %s if nothing earlier applies', (expected, circumstances) => {
  expect(decideAdmission(step(), { ...ALL, ...circumstances }, 'examine')).toBe(expected);
});

it.each<Admission>(['pause', 'hand-over', 'trial'])(
  'considers nothing earlier for a step that continues at %s',
  (from) => {
    expect(decideAdmission(step(), ALL, from)).toBe(from);
  },
);

it('does not hold back code that is already running', () => {
  expect(decideAdmission(step({ beganAt: 0 }), { ...ALL, isOnTrial: false }, 'examine')).toBe('start');
});

it('does not leave bookkeeping to another agent', () => {
  expect(decideAdmission(step({ isBookkeeping: true }), { ...ALL, isOnTrial: false }, 'hand-over')).toBe('start');
});
