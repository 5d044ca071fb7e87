// Free space is counted in fragments, also where a file system prefers larger transfers.
import fs from 'node:fs'
import { test } from 'tap'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'

test('a disk that reports a large block size keeps its size', async t => {
  t.capture(fs.promises, 'statfs', async () => ({ bsize: 1 << 20, frsize: 512, blocks: 1000, bavail: 10 }))
  shows(t, await new NodeFiles().diskUsage(temporaryDirectory()), { freeBytes: 5120, totalBytes: 512_000 })
})
