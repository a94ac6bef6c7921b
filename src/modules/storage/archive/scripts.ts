// The Lua scripts of the archive.
import { loadScript } from '../../../base/redis/script.js';

const FOLDER = 'modules/storage/archive/lua';
const script = (name: string, ...shared: string[]) =>
  loadScript(FOLDER, name, ['core/ports/archive/marks', 'common', ...shared]);

export const scripts = {
  claim: script('claim', 'survey'),
  read: loadScript(FOLDER, 'read'),
  move: script('move', 'survey'),
  reserve: script('reserve'),
  locate: script('locate'),
  checkMarks: script('check-marks'),
  overdue: script('overdue'),
  keep: script('keep'),
  unmark: script('unmark'),
  watchEnds: script('watch-ends'),
};
