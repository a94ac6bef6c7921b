// The Lua scripts of the task store.
import { loadReader, loadScript } from '../../../../base/redis/script.js';

const FOLDER = 'core/queue/tasks/redis/lua';

export const taskScript = (name: string) => loadScript(FOLDER, name);
export const taskReader = (name: string) => loadReader(FOLDER, name);
