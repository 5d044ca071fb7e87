// A file system of its own for each node, which can lose its power: ext4 on a loop device is shut down without writing
// its cache or its journal, and is then mounted again. So it keeps what was synced or already written back.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'

const DISK_BYTES = 2 ** 31
/** With checksums of block groups, e2fsck skips new inodes at first, and can overwrite their fsynced blocks with repairs. */
const WITHOUT_JOURNAL = '^has_journal,^metadata_csum,^metadata_csum_seed,^uninit_bg'
const FSCK_REPAIRED = 1
/** Node.js has no ioctl. The numbers are EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH. */
const SHUT_DOWN = 'import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587D, struct.pack("I", 2))'

async function succeed(command: string, ...words: string[]): Promise<void> {
  const { code, stderr } = await run(command, words)
  assert.equal(code, 0, `${command}: ${stderr}`)
}

export function whyNoDisks(): string | null {
  const isPossible = process.platform === 'linux' && process.getuid?.() === 0 && which('mkfs.ext4') && which('python3')
  return isPossible ? null : missingTool('mounts', 'root on Linux, mkfs.ext4 and python3')
}

/** Without a journal, an unmount writes the cached inodes even after a shutdown. So an earlier copy of the device takes its
 *  place, and is repaired as at a boot. */
async function cutWithoutJournal(folder: string, kill: () => Promise<void>): Promise<void> {
  const image = `${folder}.image`
  await kill()
  await succeed('cp', '--sparse=always', image, `${image}.copy`)
  await succeed('umount', folder)
  renameSync(`${image}.copy`, image)
  const { code, stdout } = await run('e2fsck', ['-fy', image])
  assert(code === 0 || code === FSCK_REPAIRED, `e2fsck: ${stdout}`)
  await succeed('mount', '-o', 'loop', image, folder)
}

export class Disks {
  readonly #folders: string[] = []
  readonly #hasJournal: boolean
  /** Is also called if the suite is interrupted. */
  readonly close = (): void => {
    process.off('exit', this.close)
    for (const folder of this.#folders.splice(0)) {
      spawnSync('umount', ['--lazy', folder])
      rmSync(`${folder}.image`)
    }
  }

  constructor({ hasJournal = true } = {}) {
    this.#hasJournal = hasJournal
  }

  async create(folder: string): Promise<void> {
    if (this.#folders.length === 0) process.once('exit', this.close)
    mkdirSync(folder, { recursive: true })
    writeFileSync(`${folder}.image`, '')
    this.#folders.push(folder)
    truncateSync(`${folder}.image`, DISK_BYTES)
    await succeed('mkfs.ext4', '-q', '-O', this.#hasJournal ? 'has_journal' : WITHOUT_JOURNAL, `${folder}.image`)
    await succeed('mount', '-o', 'loop', `${folder}.image`, folder)
  }

  /** `kill` ends the process that uses the disk. */
  async cutPower(folder: string, kill: () => Promise<void>): Promise<void> {
    if (!this.#hasJournal) return await cutWithoutJournal(folder, kill)
    await succeed('python3', '-c', SHUT_DOWN, folder)
    await kill()
    await succeed('umount', folder)
    await succeed('mount', '-o', 'loop', `${folder}.image`, folder)
  }
}
