// The store of one place, as the parts of a broker get it. It counts their requests and reports their failures. New keys
// or time limits replace the client behind it, without failing the calls in progress.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { ByteRange, ObjectStore, StoreEntry } from '../../../../storage/store/store.ts'

export const REQUEST_KINDS = ['put', 'get', 'list', 'delete'] as const
type RequestKind = (typeof REQUEST_KINDS)[number]

/** Since this broker started. Each page of a listing is a request. */
export class RequestCounts {
  readonly sent: Record<RequestKind, number> = { put: 0, get: 0, list: 0, delete: 0 }
  readonly failed: Record<RequestKind, number> = { put: 0, get: 0, list: 0, delete: 0 }
  retries = 0
}

export interface Watcher {
  readonly counts: RequestCounts
  /** Called for each request. The result is called when it has ended. */
  onRequest(): () => void
  onFailure(error: MoldauError): void
  /** Called before a missing object is reported. May throw a better explanation. */
  onMissing(): Promise<void>
}

export class WatchedStore implements ObjectStore {
  readonly url: string
  readonly #watcher: Watcher
  #open: () => Promise<ObjectStore>
  #client: Promise<ObjectStore> | null = null
  #end: MoldauError | null = null

  constructor(url: string, open: () => Promise<ObjectStore>, watcher: Watcher) {
    this.url = url
    this.#open = open
    this.#watcher = watcher
  }

  put(key: string, pieces: readonly Buffer[]): Promise<void> {
    return this.#call('put', client => client.put(key, pieces))
  }

  async get(key: string, range?: ByteRange): Promise<Buffer | null> {
    const bytes = await this.#call('get', client => client.get(key, range))
    if (bytes === null) await this.#watcher.onMissing()
    return bytes
  }

  async *list(folder: string, after?: string): AsyncGenerator<readonly StoreEntry[]> {
    let pages: AsyncIterator<readonly StoreEntry[]> | null = null
    const { sent } = this.#watcher.counts
    sent.list++
    for (let isFirst = true; ; isFirst = false) {
      const next = await this.#watched('list', client => {
        pages ??= client.list(folder, after)[Symbol.asyncIterator]()
        return pages.next()
      })
      if (next.done) return
      if (!isFirst) sent.list++
      yield next.value
    }
  }

  async deleteObjects(keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.#call('delete', client => client.deleteObjects(keys))
  }

  /** Its users share it, so only `end` closes it. */
  close(): void {}

  replaceClient(open: () => Promise<ObjectStore>): void {
    this.#open = open
    this.#closeClient()
  }

  /** The calls in progress and all later ones fail with `why`. */
  end(why: MoldauError): void {
    this.#end = why
    this.#closeClient()
  }

  #closeClient(): void {
    this.#client?.then(client => client.close()).catch(() => {})
    this.#client = null
  }

  async #call<T>(kind: RequestKind, call: (client: ObjectStore) => Promise<T>): Promise<T> {
    for (;;) {
      const open = this.#open
      this.#watcher.counts.sent[kind]++
      try {
        return await this.#watched(kind, call)
      } catch (error) {
        if (this.#open === open || this.#end !== null) throw error
      }
    }
  }

  async #watched<T>(kind: RequestKind, call: (client: ObjectStore) => Promise<T>): Promise<T> {
    const open = this.#open
    const onEnd = this.#watcher.onRequest()
    try {
      if (this.#end !== null) throw this.#end
      this.#client ??= open()
      const result = await call(await this.#client)
      if (this.#end !== null) throw this.#end
      return result
    } catch (error) {
      if (!isFailure(error)) throw error
      if (this.#end !== null) throw this.#end
      if (this.#open !== open) throw new MoldauError('ERR_REMOTE_STORE', `the settings of ${this.url} have changed`)
      if (error.code === 'ERR_CLOSED') throw error
      const failure = error.code === 'ERR_REMOTE_STORE' ? error : new MoldauError('ERR_REMOTE_STORE', error.message)
      this.#watcher.counts.failed[kind]++
      this.#watcher.onFailure(failure)
      throw failure
    } finally {
      onEnd()
    }
  }
}
