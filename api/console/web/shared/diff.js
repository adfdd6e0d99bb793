// The comparison of two lists, from the library diff. diff.d.ts has its types.
export { diffArrays } from './lib/diff.js'
