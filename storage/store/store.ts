// The interface between storage and an object store. Keys consist of letters, digits, `.`, `_` and `-`, with `/` between
// folders, and are relative to the prefix of the store. A key is written only once, or again with the same bytes,
// except that a purge puts zeros into packs.
// Every call ends within a time limit. A failure is ERR_REMOTE_STORE, with one line that names the store and the cause.
// A call that has failed may still take effect, even after later calls.

export interface ByteRange {
  readonly position: number
  /** At least 1. */
  readonly length: number
  /** Memory of this length, which the store may use for the result. It writes into it only until the call ends. */
  readonly into?: Buffer | undefined
}

export interface StoreEntry {
  /** Without the folder that was listed. */
  readonly name: string
  /** Null for a folder. */
  readonly sizeInBytes: number | null
}

export interface ObjectStore {
  /** The address for messages. It contains no secret. */
  readonly url: string
  /** Resolves when the store has the whole object durably, and has confirmed its checksum if it can. Nobody ever sees a
   *  part of an object. */
  put(key: string, pieces: readonly Buffer[]): Promise<void>
  /** Null if there is no such object. The result is shorter than `range` only if the object ends earlier. */
  get(key: string, range?: ByteRange): Promise<Buffer | null>
  /** The objects and folders directly inside `folder`, which ends with `/` or is empty. They come in pages, and include
   *  everything that was put before the call and is not deleted. A folder may be empty. Names up to `after` may be left
   *  out. The pages usually ascend by name, but a server may use any order. */
  list(folder: string, after?: string): AsyncIterable<readonly StoreEntry[]>
  /** Takes any number of keys. A missing object is no failure. A broker calls this only in broker/features/tiering/deletion.ts. */
  deleteObjects(keys: readonly string[]): Promise<void>
  /** Ends the calls in progress with ERR_CLOSED. */
  close(): void
}
