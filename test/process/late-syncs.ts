// Makes the disk of a broker process count as slow (node --import). Each sync is a real one, but begins 2 to 5 ms late,
// so the journal's commits overlap and end out of order.
import fs from 'node:fs'

const { fdatasync } = fs

fs.fdatasync = ((fd: number, done: fs.NoParamCallback) => {
  setTimeout(fdatasync, 2 + Math.floor(4 * Math.random()), fd, done)
}) as typeof fs.fdatasync
