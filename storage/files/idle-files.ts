// The open files that are not pinned, least recently used first. The list is linked through the files themselves,
// because every write and every sync moves a file. A Set would replace its table every few moves, and those tables are
// garbage that only a full collection frees.

export interface Linked<File> {
  /** The neighbours in the list. Both are null while the file is not in it, and for the only file. */
  older?: File | null
  newer?: File | null
}

export class IdleFiles<File extends Linked<File>> {
  #oldest: File | null = null
  #newest: File | null = null
  #size = 0

  get size(): number {
    return this.#size
  }

  get oldest(): File | null {
    return this.#oldest
  }

  /** Makes the file the most recently used one, whether it is in the list or not. */
  add(file: File): void {
    if (this.#newest === file) return
    this.delete(file)
    file.older = this.#newest
    if (this.#newest === null) this.#oldest = file
    else this.#newest.newer = file
    this.#newest = file
    this.#size++
  }

  /** Does nothing if the file is not in the list. */
  delete(file: File): void {
    const { older = null, newer = null } = file
    if (older === null && this.#oldest !== file) return
    if (older === null) this.#oldest = newer
    else older.newer = newer
    if (newer === null) this.#newest = older
    else newer.older = older
    file.older = file.newer = null
    this.#size--
  }
}
