// The floor of a start after a crash: a process that makes the system calls that a start needs for each log, and does
// nothing else. It lists the log's directory, reads its topic id and the beginning of its segment, and syncs the segment.
//   node scripts/bench/floors/restart.ts [--partitions 10000]
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

const { values } = parseArgs({
  options: { partitions: { type: 'string', default: '10000' }, directory: { type: 'string' } }
})
const page = Buffer.alloc(4096)

function openAndRead(file: string): number {
  const fd = fs.openSync(file, 'r+')
  fs.readSync(fd, page, 0, page.length, 0)
  return fd
}

async function start(directory: string): Promise<void> {
  const names = fs.readdirSync(directory)
  const openLogs = async (): Promise<void> => {
    for (let name = names.pop(); name !== undefined; name = names.pop()) {
      const log = join(directory, name)
      fs.closeSync(openAndRead(join(log, 'partition.metadata')))
      const segment = join(log, fs.readdirSync(log).find(each => each.endsWith('.log')) as string)
      fs.statSync(segment)
      const fd = openAndRead(segment)
      await new Promise(resolve => fs.fdatasync(fd, resolve))
      fs.closeSync(fd)
    }
  }
  await Promise.all(Array.from({ length: 256 }, openLogs))
}

/** As after a crash of the process, the segments have a record that is in the page cache, but not on the disk. */
function prepare(directory: string): void {
  const logs = Array.from({ length: Number(values.partitions) }, (_, index) => join(directory, `many-${index}`))
  const append = (name: string): void => {
    for (const log of logs) fs.appendFileSync(join(log, name), page.subarray(0, 100))
  }
  for (const log of logs) fs.mkdirSync(log)
  append('partition.metadata')
  append('0.log')
  execFileSync('sync', ['--file-system', directory])
  append('0.log')
}

if (values.directory !== undefined) await start(values.directory)
else {
  const directory = fs.mkdtempSync(join(tmpdir(), 'moldau-floor-'))
  try {
    prepare(directory)
    const env = { ...process.env, UV_THREADPOOL_SIZE: '16' }
    const fromMs = performance.now()
    execFileSync(process.execPath, [import.meta.filename, '--directory', directory], { env, stdio: 'inherit' })
    console.log(`${Math.round(performance.now() - fromMs)} ms`)
  } finally {
    fs.rmSync(directory, { recursive: true })
  }
}
