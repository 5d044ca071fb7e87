// Input that can be read several times, without holding all of it in memory.
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'

export interface RepeatableInput {
  /** Each call starts again. */
  chunks(): AsyncIterable<Buffer>
  close(): Promise<void>
}

const CHUNK_BYTES = 64 * 1024
/** A small input needs no temporary file. */
const HELD_BYTES = 4 * 1024 * 1024

/** What is appended to the file later is not read, because it would be written without having been checked. */
export function repeatableFile(file: FileHandle, size: number): RepeatableInput {
  return {
    async *chunks() {
      for (let position = 0; position < size; ) {
        const memory = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, size - position))
        const { bytesRead } = await file.read(memory, 0, memory.length, position)
        if (bytesRead === 0) throw new MoldauError('ERR_INVALID_RECORD', 'the file became shorter while it was read')
        position += bytesRead
        yield memory.subarray(0, bytesRead)
      }
    },
    close: () => file.close()
  }
}

/** Reads a pipe to its end. Without a writable directory for temporary files, all of it stays in memory. */
export async function spooled(chunks: AsyncIterable<Buffer>): Promise<RepeatableInput> {
  const held: Buffer[] = []
  let heldBytes = 0
  let file: FileHandle | null | undefined
  try {
    for await (const chunk of chunks) {
      if (file === undefined && heldBytes >= HELD_BYTES) file = await namelessFile()
      if (file) await file.writeFile(chunk).catch(failToSpool)
      else {
        held.push(chunk)
        heldBytes += chunk.length
      }
    }
  } catch (error) {
    await file?.close()
    throw error
  }
  const rest = file ? repeatableFile(file, (await file.stat()).size) : null
  return {
    async *chunks() {
      yield* held
      yield* rest?.chunks() ?? []
    },
    close: async () => await rest?.close()
  }
}

/** The name is removed at once, so that the system frees the space however the process ends. */
async function namelessFile(): Promise<FileHandle | null> {
  const path = join(tmpdir(), `moldau-input-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(() => null)
  if (file !== null) await unlink(path).catch(failToSpool)
  return file
}

function failToSpool(cause: NodeJS.ErrnoException): never {
  const message = `the input cannot be stored in ${tmpdir()} (${cause.code}); give a file with --file`
  throw new MoldauError('ERR_TOO_LARGE', message, { cause })
}
