// The entry point of the package for `import`. If the build could not make the script that library.ts loads, it loads the
// modules of index.ts instead.
import { fileURLToPath } from 'node:url'
import { type Library, loadLibrary } from './library.ts'
import { queue as queueOfModules } from './queue/queue.ts'

const loaded = loadLibrary(fileURLToPath(new URL('../bin/', import.meta.url)))
const load = async (): Promise<Library> => loaded ?? (await import('./index.ts'))

export const queue: Library['queue'] = loaded?.queue ?? queueOfModules
export const startBroker: Library['startBroker'] = async options => (await load()).startBroker(options)
export const startCluster: Library['startCluster'] = async options => (await load()).startCluster(options)
