// What a vote must decide, found by trying every way in which it could continue.
import type { Counts, Terms } from '../../../../src/modules/collaboration/votes/rules.js';

/** Reference implementation of the result once everyone has voted: yes / (voters who do not abstain). */
function isEnough({ quorum, thousandths = 0 }: Terms, { yes, no }: Counts): boolean {
  if (yes === 0) return false;
  if (quorum === 'majority') return yes > no;
  return quorum === 'unanimous' ? no === 0 : yes * 1000 >= thousandths * (yes + no);
}

/** The results for every way in which the remaining voters could vote. */
function endings(how: Terms, counts: Counts): Set<boolean> {
  const found = new Set<boolean>();
  for (let yes = 0; yes <= counts.silent; yes++)
    for (let no = 0; yes + no <= counts.silent; no++)
      found.add(
        isEnough(how, {
          yes: counts.yes + yes,
          no: counts.no + no,
          abstain: counts.abstain + counts.silent - yes - no,
          silent: 0,
        }),
      );
  return found;
}

/** A vote ends exactly when the missing ballots cannot change it, with the result that they would have given. */
export function expectedDecision(how: Terms, counts: Counts): 'approved' | 'rejected' | undefined {
  const possible = endings(how, counts);
  if (possible.size > 1) return undefined;
  return possible.has(true) ? 'approved' : 'rejected';
}
