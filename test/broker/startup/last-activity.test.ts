// How the data of a stopped node is dated.
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { lastActivityOf } from '../../../broker/startup/last-activity.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('the newest record dates a node, even if its files were written later', async t => {
  const root = temporaryDirectory()
  const after = (directory: string, timestamp: number, modifiedMs: number, valueBytes = 1) => {
    mkdirSync(join(root, directory))
    const file = join(root, directory, '00000000000000000000.log')
    const batch = buildBatch({ records: [{ timestamp, key: null, value: Buffer.alloc(valueBytes, 'x') }] })
    writeFileSync(file, Buffer.concat([Buffer.from('other data'), batch, Buffer.alloc(100)]))
    utimesSync(file, new Date(modifiedMs), new Date(modifiedMs))
    return lastActivityOf(new NodeFiles(), [root, join(root, 'missing')])
  }
  t.strictSame(await after('__cluster_metadata-0', 9000, 9000), { recordMs: -1, writeMs: -1 })
  t.strictSame(await after('copied-0', 1000, 8000), { recordMs: 1000, writeMs: 8000 })
  t.equal((await after('future-0', 99_000, 2000)).recordMs, 2000)
  t.equal((await after('large-0', 3000, 3000, 1_500_000)).recordMs, 3000)
  t.equal((await after('unreplayed-journal', 4000, 5000)).recordMs, 4000)
})
