// The Lua scripts of the archive.
import { loadScript } from '../../../base/redis/script.js';

const FOLDER = 'modules/storage/archive/lua';
const script = (name: string) => loadScript(FOLDER, name);

export const scripts = {
  claim: script('claim'),
  read: script('read'),
  move: script('move'),
  reserve: script('reserve'),
  locate: script('locate'),
  checkMarks: script('check-marks'),
  overdue: script('overdue'),
  keep: script('keep'),
  unmark: script('unmark'),
  watchEnds: script('watch-ends'),
};
