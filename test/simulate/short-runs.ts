// Imported by tests that simulate for some seconds. A simulation runs most of the broker's code, but each function only
// briefly. V8 then spends more time on inlining functions than the inlined code saves.
import { setFlagsFromString } from 'node:v8'

setFlagsFromString('--max-inlined-bytecode-size-cumulative=100')
