// The limit on open files of this process, and spare descriptors that are released when that limit is reached.
import fs from 'node:fs'

const SPARES = 32
const spares: number[] = []

/** Windows has no limit for sockets, but its C library has descriptors for only 8,192 files. descriptors.ts gives log
 *  files far fewer than that if the limit is this number. */
const WINDOWS_LIMIT = 65_536
/** On macOS, kern.maxfilesperproc applies whatever `ulimit -n` says. This is its lowest default. */
const MACOS_LIMIT = 10_240
let reportedLimit: number | undefined

/** The limit on open files of this process. Node.js raises the soft limit to the hard limit when it starts. */
export function openFilesLimit(platform: NodeJS.Platform = process.platform): number {
  if (platform === 'win32') return WINDOWS_LIMIT
  if (platform === 'linux') return limitOnLinux()
  reportedLimit ??= limitInReport()
  return platform === 'darwin' ? Math.min(reportedLimit, MACOS_LIMIT) : reportedLimit
}

/** Making a diagnostic report takes some 10 ms. */
function limitInReport(): number {
  const report = process.report as typeof process.report & { excludeNetwork: boolean }
  const { excludeNetwork } = report
  report.excludeNetwork = true // Otherwise Node.js looks up the host name of every socket.
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft: number | 'unlimited' } } }
  report.excludeNetwork = excludeNetwork
  return Number(userLimits?.open_files?.soft) || Number.POSITIVE_INFINITY
}

function limitOnLinux(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1')) ?? []
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Opens spare descriptors until there are SPARES of them, or until the system refuses. */
export function keepSpares(): void {
  try {
    while (spares.length < SPARES) spares.push(fs.openSync('/dev/null', 'r'))
  } catch {
    // This process has no descriptor left. keepSpares is called again when a file is closed.
  }
}

/** Closes one spare descriptor so that another file can be opened. Returns false if no spare is left. */
export function giveSpare(): boolean {
  const spare = spares.pop()
  if (spare === undefined) return false
  fs.closeSync(spare)
  return true
}
