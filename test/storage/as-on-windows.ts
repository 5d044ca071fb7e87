// Loaded with `node --import` before a test file. Every in-memory disk of that process then follows the rules of
// Windows, and the code under test reaches it through WindowsFiles, as a broker does there.
import type { Files } from '../../storage/files/files.ts'
import { MemoryFiles } from '../../storage/files/files-memory.ts'
import { WindowsFiles } from '../../storage/files/files-windows.ts'

/** The other operations of MemoryFiles call these. */
const OPERATIONS = [
  'open',
  'close',
  'writev',
  'readSync',
  'read',
  'ftruncate',
  'fdatasync',
  'rename',
  'sizeOf',
  'readFileSync',
  'stat',
  'readdir',
  'mkdir',
  'unlink',
  'removeDirectory',
  'syncDirectory',
  'diskUsage'
]
/** No other program holds a file in these tests, so no rename is tried again after a time. */
const NO_TIMERS = { after: () => ({ cancel() {} }) }

const originals = new Map(OPERATIONS.map(name => [name, Reflect.get(MemoryFiles.prototype, name)]))
const adapters = new WeakMap<MemoryFiles, WindowsFiles>()

function adapterOf(disk: MemoryFiles): WindowsFiles {
  let adapter = adapters.get(disk)
  if (adapter === undefined) {
    disk.system = 'windows'
    const direct = Object.fromEntries([...originals].map(([name, method]) => [name, method.bind(disk)]))
    adapter = new WindowsFiles(direct as Files, NO_TIMERS)
    adapters.set(disk, adapter)
  }
  return adapter
}

for (const name of OPERATIONS) {
  Reflect.set(MemoryFiles.prototype, name, function (this: MemoryFiles, ...words: unknown[]) {
    const adapter = adapterOf(this)
    return Reflect.get(adapter, name).apply(adapter, words)
  })
}
