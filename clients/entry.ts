// The entry point of the package, which the build bundles for `import` and `require`. In an application's own
// bundle the broker's files are missing, and only queue() works.
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MoldauError } from '../protocol/failure.ts'
import { type Library, loadLibrary } from './library.ts'
import { queue as queueAlone } from './queue/queue.ts'

const loaded = loadLibrary(join(fileURLToPath(import.meta.url), '../../bin'))

async function refuse(): Promise<never> {
  const advice = "if this program is bundled, mark the package 'moldau' as external"
  throw new MoldauError('ERR_USAGE', `a broker needs the files of the installed package; ${advice}`)
}

export const queue: Library['queue'] = loaded?.queue ?? queueAlone
export const startBroker: Library['startBroker'] = loaded?.startBroker ?? refuse
export const startCluster: Library['startCluster'] = loaded?.startCluster ?? refuse
