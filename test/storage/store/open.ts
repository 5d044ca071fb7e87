// Opens real stores for tests. They see no variable of the process, so they know no key and no server but the test's.
import type { Test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { type OpenOptions, openStore } from '../../../broker/features/tiering/access/open-store.ts'
import { namedStore } from '../../../broker/features/tiering/access/store-settings.ts'
import { systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'

export async function opened(
  t: Test,
  settings: Record<string, string>,
  options: Partial<OpenOptions> = {}
): Promise<ObjectStore> {
  const { config } = loadConfig({ set: Object.entries(settings).map(each => each.join('=')) })
  // The shortest pauses between attempts.
  const clock = { ...systemClock, after: (ms: number, fn: () => void) => systemClock.after(ms < 1500 ? 0 : ms, fn) }
  const parts = { clock, random: systemRandom, files: new NodeFiles(), env: {}, ...options }
  const store = await openStore(namedStore(config)!, parts)
  t.teardown(() => store.close())
  return store
}
