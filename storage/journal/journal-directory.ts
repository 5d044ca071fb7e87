// Where the journal is on the disk, and how a start can tell that it is missing.
//
// Both files are in a directory whose name is not that of a partition, so Apache Kafka refuses the log directory until
// the journal is replayed. Two notices outside of that directory say that the journal exists. They are written after
// the files and before the first commit, and deleted before the files. The first notice has the name of a journal file
// of version 1 and a header of the current version, so moldau 0.2.0 refuses the log directory too.
import path from 'node:path'
import type { Uuid } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { encodeHeader, generationOf, HEADER_BYTES, type JournalBytes, OWNER_BYTES, SALT_BYTES } from './format.ts'

/** Exists from the start of a broker until its clean stop (../catalog/in-use.ts). */
export const IN_USE_DIRECTORY = 'in-use-by-moldau'
/** The name does not begin with `moldau`: such files look as if they could be deleted, and these hold records. */
export const JOURNAL_DIRECTORY = 'unreplayed-journal'
export const JOURNAL_FILES: readonly string[] = ['a', 'b'].map(each => path.join(JOURNAL_DIRECTORY, `journal-${each}`))
const VERSION_1_FILES = ['moldau-journal-a', 'moldau-journal-b'] as const
const NOTICES = [VERSION_1_FILES[0], path.join(IN_USE_DIRECTORY, 'notice')] as const
const NOTICE_BYTES = HEADER_BYTES + OWNER_BYTES
/** The generations of a journal file begin at 1. */
const NOTICE_GENERATION = 0

export interface FoundFile extends JournalBytes {
  /** Relative to the log directory. */
  readonly name: string
  /** The header and the owner. */
  readonly head: Buffer
}

export interface FoundJournal {
  /** The files that were written in this log directory, the older one first. */
  readonly own: readonly FoundFile[]
  /** The files of another log directory, or of an earlier journal of this one. */
  readonly foreign: readonly FoundFile[]
  /** What is missing of the journal that a notice announces. Null if nothing is. */
  readonly lack: string | null
}

/** Identifies one journal: the id of its log directory, and random bytes. */
export function ownerOf(directoryId: Uuid, random: Uuid): Buffer {
  const owner = Buffer.alloc(OWNER_BYTES)
  owner.write(directoryId, 'base64url')
  Buffer.from(random, 'base64url').copy(owner, OWNER_BYTES - SALT_BYTES, SALT_BYTES)
  return owner
}

/** Durably creates both files without commits, and then the notices. */
export async function createJournal(files: Files, directory: string, owner: Buffer): Promise<void> {
  await files.mkdir(path.join(directory, JOURNAL_DIRECTORY))
  await writeAll(files, directory, JOURNAL_FILES, Buffer.concat([Buffer.alloc(HEADER_BYTES), owner]))
  await files.syncDirectory(directory)
  const header = encodeHeader(NOTICE_GENERATION, Buffer.alloc(SALT_BYTES))
  await writeAll(files, directory, NOTICES, Buffer.concat([header, owner]))
}

async function writeAll(files: Files, directory: string, names: readonly string[], bytes: Buffer): Promise<void> {
  for (const name of names) await files.writeFileAtomically(path.join(directory, name), bytes)
}

/** Durably deletes the journal. `names` must begin with the older file, because the newer one may release its
 *  entries. */
export async function deleteJournal(files: Files, directory: string, names: readonly string[]): Promise<void> {
  const notices = NOTICES.filter(name => !names.includes(name))
  for (const file of [...notices, ...names].map(name => path.join(directory, name))) {
    if (files.sizeOf(file) === null) continue
    await files.unlink(file)
    await files.syncDirectory(path.dirname(file))
  }
  if ((await files.stat(path.join(directory, JOURNAL_DIRECTORY))) === null) return
  await files.removeDirectory(path.join(directory, JOURNAL_DIRECTORY))
  await files.syncDirectory(directory)
}

/** Reads what the log directory has of a journal. Throws ERR_WRONG_DIRECTORY if a later release has written it. */
export function findJournal(files: Files, directory: string, directoryId: Uuid): FoundJournal {
  const read = (names: readonly string[]): FoundFile[] => names.flatMap(name => findFile(files, directory, name) ?? [])
  const announced = read(NOTICES).find(isNotice)?.head.subarray(HEADER_BYTES)
  const expected = announced ?? Buffer.from(directoryId, 'base64url')
  const isOwn = ({ head }: FoundFile): boolean =>
    head.subarray(HEADER_BYTES, HEADER_BYTES + expected.length).equals(expected)
  const current = read(JOURNAL_FILES)
  const own = [...read(VERSION_1_FILES).filter(each => !isNotice(each)), ...current.filter(isOwn)]
  own.sort((one, other) => (generationOf(one.head) ?? 0) - (generationOf(other.head) ?? 0))
  const foreign = current.filter(each => !isOwn(each))
  const absent = JOURNAL_FILES.find(name => !own.some(each => each.name === name))
  if (announced === undefined || absent === undefined) return { own, foreign, lack: null }
  const isReplaced = foreign.some(each => each.name === absent)
  return { own, foreign, lack: `${absent} is ${isReplaced ? 'not the file that was written here' : 'missing'}` }
}

function findFile(files: Files, directory: string, name: string): FoundFile | null {
  const file = path.join(directory, name)
  const sizeInBytes = files.sizeOf(file)
  if (sizeInBytes === null) return null
  const read = (position: number, length: number): Buffer => {
    const buffer = Buffer.allocUnsafe(Math.min(length, sizeInBytes - position))
    const fd = files.open(file, 'read')
    try {
      return buffer.subarray(0, files.readSync(fd, buffer, position))
    } finally {
      files.close(fd, true)
    }
  }
  return { name, sizeInBytes, read, head: read(0, NOTICE_BYTES) }
}

function isNotice({ head, sizeInBytes }: FoundFile): boolean {
  return sizeInBytes === NOTICE_BYTES && generationOf(head) === NOTICE_GENERATION
}

/** Whether moldau 0.2.0 has left a journal. `names` are the entries of the log directory. */
export function hasVersion1Journal(names: readonly string[]): boolean {
  return names.includes(VERSION_1_FILES[1])
}
