// The Lua files of routes that the scripts of other features include.
import type { LuaModule } from '../../../base/redis/script.js';

export const ROUTES: LuaModule = { loads: 'load_routes', files: ['core/queue/routes/routes'] };
export const TRAITS = 'core/queue/routes/traits';
export const WAITING = 'core/queue/routes/waiting';
