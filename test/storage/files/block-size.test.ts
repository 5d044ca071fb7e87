// Free space is counted in fragments, also where a file system prefers larger transfers.
import fs from 'node:fs'
import { test } from 'tap'
import { countedBlockBytes, fragmentBytes } from '../../../storage/files/block-size.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { missingTool } from '../../missing-tools.ts'

const MB = 1 << 20
const FUSE = 0x65735546
const ZFS = 0x2fc12fc1

test('the unit of blocks comes from Node, or else from the system', async t => {
  const never = (): number => t.fail('the system was asked') as never
  t.equal(countedBlockBytes({ type: FUSE, bsize: MB, frsize: 512 }, never), 512)
  t.equal(countedBlockBytes({ type: 0xef53, bsize: 4096 }, never), 4096)
  const withAnswer = (type: number, bsize: number, answer: number | null) =>
    countedBlockBytes({ type, bsize }, () => answer)
  t.strictSame(
    [withAnswer(FUSE, 2 * MB, 16_384), withAnswer(FUSE, 4096, 512), withAnswer(ZFS, MB, MB)],
    [16_384, 512, MB]
  )
  t.strictSame([withAnswer(FUSE, MB, null), withAnswer(ZFS, MB, null)], [4096, MB])
})

const skip = fragmentBytes('/') === null && missingTool('ffi-rs', 'on 64-bit Linux')

test('a disk that reports a large block size keeps its size', { skip }, async t => {
  const directory = temporaryDirectory()
  const { totalBytes } = await new NodeFiles().diskUsage(directory)
  const { blocks, bavail } = fs.statfsSync(directory)
  t.capture(fs.promises, 'statfs', async () => ({ type: FUSE, bsize: MB, blocks, bavail }))
  const unit = totalBytes / blocks
  const { freeBytes, totalBytes: reported } = await new NodeFiles().diskUsage(directory)
  t.strictSame([reported, freeBytes], [totalBytes, bavail * unit])
  t.equal(fragmentBytes(`${directory}/missing`), null)
})
