// Preloaded into a node: its disk is below the default reserve as long as the topic `bulk` has records in a file.
import fs from 'node:fs'
import { join } from 'node:path'

function hasBulk(directory: string): boolean {
  const log = join(directory, 'bulk-0')
  const segments = fs.existsSync(log) ? fs.readdirSync(log).filter(name => name.includes('.log')) : []
  return segments.some(name => fs.statSync(join(log, name), { throwIfNoEntry: false })?.size)
}

const { statfs } = fs.promises
Object.assign(fs.promises, {
  async statfs(directory: string) {
    const free = hasBulk(directory) ? 8000 : 900_000
    return Object.assign(await statfs(directory), { blocks: 1_000_000, bfree: free, bavail: free })
  }
})
