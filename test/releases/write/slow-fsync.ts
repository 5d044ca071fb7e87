// Delays each fsync of a broker process (node --import), so that most journal commits overlap.
import fs from 'node:fs'

const DELAY_MS = 40
const { fdatasync } = fs

fs.fdatasync = ((fd: number, done: fs.NoParamCallback) => {
  setTimeout(fdatasync, DELAY_MS, fd, done)
}) as typeof fs.fdatasync
