// The file system for one run of a broker in this process. After the broker is killed, any new file operations are
// ignored. Operations that have already begun are finished, as the operating system does for a killed process. Then the
// broker's files are closed and its lock is released.

import type { KeyStore, OpenKeyStore } from '../../../storage/catalog/directory/snapshot-cache.ts'
import type { Files } from '../../../storage/files/files.ts'
import type { Incarnation } from './life.ts'

/** After a kill, code of the broker that was waiting for a promise may still run for some turns of the event loop. The
 *  broker's files stay open for this number of turns. */
const LAST_TURNS = 2

export class Disk {
  readonly files: Files
  readonly openKeyStore: OpenKeyStore
  readonly #incarnation: Incarnation
  readonly #open = new Set<number>()
  readonly #stores = new Set<KeyStore>()
  readonly #underWay = new Set<Promise<unknown>>()
  readonly #real: Files

  constructor(incarnation: Incarnation, real: Files, openKeyStore: OpenKeyStore) {
    this.#incarnation = incarnation
    this.#real = real
    this.files = this.#facade(real)
    this.openKeyStore = (directory, lockFile) =>
      this.#later(async () => {
        const store = await openKeyStore(directory, lockFile)
        this.#stores.add(store)
        return this.#storeOf(store)
      })
  }

  /** Resolves when the killed broker no longer uses the disk, so that a new run may open its directory. */
  async released(): Promise<void> {
    for (let turn = 0; turn < LAST_TURNS; turn++) await new Promise(resolve => setImmediate(resolve))
    while (this.#underWay.size > 0) await Promise.allSettled(this.#underWay)
    for (const fd of this.#open) this.#real.close(fd)
    this.#open.clear()
    for (const store of this.#stores) await store.close().catch(() => {})
    this.#stores.clear()
  }

  #facade(real: Files): Files {
    const incarnation = this.#incarnation
    const later = <T>(start: () => Promise<T>) => this.#later(start)
    const unlessDead = (fn: () => void): void => {
      if (!incarnation.isDead) fn()
    }
    return {
      syncSpeed: real.syncSpeed,
      skipsSyncs: real.skipsSyncs,
      lacksDirectorySyncs: () => real.lacksDirectorySyncs?.() ?? false,
      open: (path, mode) => {
        const fd = real.open(path, incarnation.isDead ? 'read' : mode)
        this.#open.add(fd)
        return fd
      },
      close: (fd, isNamed) => {
        if (this.#open.delete(fd)) real.close(fd, isNamed)
      },
      writev: (fd, buffers, position) => unlessDead(() => real.writev(fd, buffers, position)),
      readSync: (fd, buffer, position) => real.readSync(fd, buffer, position),
      read: (fd, buffer, position) => later(() => real.read(fd, buffer, position)),
      ftruncate: (fd, size) => unlessDead(() => real.ftruncate(fd, size)),
      fdatasync: (fd, urgent, bytes) => later(() => real.fdatasync(fd, urgent, bytes)),
      link: (existing, path) => !incarnation.isDead && real.link?.(existing, path) === true,
      rename: (from, to) => unlessDead(() => real.rename(from, to)),
      sizeOf: path => real.sizeOf(path),
      readFileSync: path => real.readFileSync(path),
      readFile: path => later(() => real.readFile(path)),
      stat: path => later(() => real.stat(path)),
      readdir: path => later(() => real.readdir(path)),
      mkdir: (path, access) => later(() => real.mkdir(path, access)),
      unlink: path => later(() => real.unlink(path)),
      removeDirectory: path => later(() => real.removeDirectory(path)),
      syncDirectory: path => later(() => real.syncDirectory(path)),
      diskUsage: path => later(() => real.diskUsage(path)),
      writeFileAtomically: (path, bytes, urgent) => later(() => real.writeFileAtomically(path, bytes, urgent))
    }
  }

  /** Starts an operation. The returned promise never settles if the broker is killed. */
  #later<T>(start: () => Promise<T>): Promise<T> {
    if (this.#incarnation.isDead) return new Promise(() => {})
    const work = start()
    this.#underWay.add(work)
    return new Promise((resolve, reject) => {
      work.then(
        value => {
          this.#underWay.delete(work)
          this.#incarnation.run(() => resolve(value))
        },
        error => {
          this.#underWay.delete(work)
          this.#incarnation.run(() => reject(error))
        }
      )
    })
  }

  #storeOf(store: KeyStore): KeyStore {
    return {
      get: key => store.get(key),
      write: entries => this.#later(() => store.write(entries)),
      close: () =>
        this.#later(async () => {
          this.#stores.delete(store)
          await store.close()
        })
    }
  }
}
