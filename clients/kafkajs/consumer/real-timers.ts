// The timers that keep a member in its group. One that an application's test has set with fake timers would never fire
// once the test has restored the real ones. These are read once from their module, so fake timers miss them.
import { clearInterval, clearTimeout, setInterval, setTimeout } from 'node:timers'

export const realTimers = { setTimeout, clearTimeout, setInterval, clearInterval }
