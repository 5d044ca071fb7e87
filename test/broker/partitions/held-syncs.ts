// Makes some syncs of a disk in memory wait, so that a test can examine the broker during a sync.
import type { Files } from '../../../storage/files/files.ts'
import { type MemoryFiles, unixPath } from '../../../storage/files/files-memory.ts'

/**
 * While `path` is set, syncs of files and directories whose path contains that string wait until `release` is called.
 */
export class HeldSyncs {
  path: string | null = null
  #waiting: (() => void)[] = []

  release(): void {
    this.path = null
    for (const go of this.#waiting.splice(0)) go()
  }

  over(files: MemoryFiles): Files {
    const paths = new Map<unknown, string>()
    return new Proxy(files, {
      get: (target, key) => {
        const member: unknown = Reflect.get(target, key, target)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => {
          const work = () => member.apply(target, args) as unknown
          if (key === 'open') {
            const fd = work()
            paths.set(fd, String(args[0]))
            return fd
          }
          const at = key === 'fdatasync' ? paths.get(args[0]) : key === 'syncDirectory' ? String(args[0]) : ''
          const isHeld = this.path !== null && unixPath(at ?? '').includes(this.path)
          return isHeld ? new Promise<void>(go => this.#waiting.push(go)).then(work) : work()
        }
      }
    })
  }
}
