// Package wrapper has what the commands share that run a program while they hold a grant, such as
// coord lock NAME -- CMD. Such a command passes through [WithProgram], and embeds [Flags].
//
//  1. [Flags.Obtain] opens a session, and gets the grant with Acquisition.Get. If the session is
//     lost before the program starts, Obtain begins again in a new one.
//  2. Acquisition.Use calls [Flags.RunProgram], which starts the program under a supervisor
//     (package child). The program inherits the cluster, the caller and the session; package
//     command has those variables, because it also reads them.
//  3. The method guard tells the supervisor until when the session is valid, and stops the program
//     if the grant is lost.
//  4. RunProgram releases the grant. The exit code is the program's, or [command.ExitLost] after a
//     loss.
//
// # Invariants
//
//   - A wrapper's own errors get [command.ExitWrapper], so that they can't be mistaken for the
//     program's exit code. Error.Child exempts an error from that.
//   - A program must have stopped before its session can expire. The supervisor measures that time,
//     because this process may be suspended or killed. After such a stop, RunProgram doesn't
//     release the grant, because that would skip a lock's delay.
package wrapper
