export { diffArrays } from 'diff'
