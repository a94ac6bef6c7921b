// How the CLI and the dashboard show the end of an approval.
import type { RecordedDecision } from './contract.js';

export const decisionText = ({ outcome, by, comment }: Omit<RecordedDecision, 'at'>): string =>
  `${outcome}${by === undefined ? '' : ` by ${by}`}${comment === undefined ? '' : `: ${comment}`}`;
