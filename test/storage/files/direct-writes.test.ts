// Direct writes on the real disk.
import fs from 'node:fs'
import path from 'node:path'
import { test } from 'tap'
import { FUSE } from '../../../storage/files/direct-writes.ts'
import { PAGE_BYTES } from '../../../storage/files/files.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('a direct write fills whole pages, and tells a refusal from a failure', async t => {
  const file = path.join(temporaryDirectory(), 'journal')
  const files = new NodeFiles()
  t.equal(files.openDirect(file), null, 'a missing file')
  const expected = Buffer.alloc(4 * PAGE_BYTES).fill('c', 0, 2 * PAGE_BYTES)
  fs.writeFileSync(file, expected.subarray(0, 2 * PAGE_BYTES))
  const direct = files.openDirect(file)
  if (direct === null) return t.comment('this system has no direct writes')

  for (const [bytes, position] of [
    [Buffer.alloc(PAGE_BYTES + 1, 'a'), PAGE_BYTES],
    [Buffer.from('b'), 3 * PAGE_BYTES]
  ] as const) {
    t.equal(await direct.write(bytes, position), true)
    expected.set(bytes, position)
  }
  t.equal(await direct.write(Buffer.alloc(3 * 1024 * 1024), 0), false, 'too large')
  t.ok(fs.readFileSync(file).equals(expected))

  const endingWith = (error: { code: string } | null, written = 0): Promise<boolean> => {
    const { write } = fs
    const stub = (...args: unknown[]) => (args.at(-1) as (...result: unknown[]) => void)(error, written)
    Object.assign(fs, { write: stub })
    return direct.write(Buffer.from('x'), 0).finally(() => Object.assign(fs, { write }))
  }
  for (const code of ['EINVAL', 'ENOSPC']) t.equal(await endingWith({ code }), false, code)
  t.equal(await endingWith(null, 512), false, 'incomplete')
  await t.rejects(endingWith({ code: 'EIO' }), { message: /sync .*journal.*EIO/ })
  direct.close()

  const { statfsSync } = fs
  Object.assign(fs, { statfsSync: () => ({ type: FUSE }) })
  t.equal(files.openDirect(file), null, 'FUSE')
  Object.assign(fs, { statfsSync })
})
