package child

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/windows"
)

// job is a job object. It contains the program and all processes that the program starts. Windows ends them when the
// handle is closed, which includes the death of this process.
type job struct{ handle windows.Handle }

func newJob() (job, error) {
	handle, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return job{}, err
	}
	_, err = windows.SetInformationJobObject(handle, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&killOnClose)), uint32(unsafe.Sizeof(killOnClose)))
	if err != nil {
		windows.CloseHandle(handle)
	}
	return job{handle}, err
}

// killOnClose is global because its address is passed as an integer, and a stack may move.
var killOnClose = windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
	BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{LimitFlags: windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE},
}

// adopt adds a suspended process and resumes it. A running process could already have children outside the job.
func (j job) adopt(pid uint32) error {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, pid)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(process)
	if err := windows.AssignProcessToJobObject(j.handle, process); err != nil {
		return err
	}
	return resume(pid)
}

// resume resumes the first thread of a process. Package os doesn't keep the thread's handle.
func resume(pid uint32) error {
	threads, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(threads)
	entry := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}
	err = windows.Thread32First(threads, &entry)
	for err == nil && entry.OwnerProcessID != pid {
		err = windows.Thread32Next(threads, &entry)
	}
	if err != nil {
		return err
	}
	thread, err := windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, entry.ThreadID)
	if err != nil {
		return err
	}
	_, err = windows.ResumeThread(thread)
	return errors.Join(err, windows.CloseHandle(thread))
}

var queryJob = windows.NewLazySystemDLL("kernel32.dll").NewProc("QueryInformationJobObject")

// empty reports whether all processes have ended.
func (j job) empty() bool {
	var info struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_               [4]int64
		_, _, active, _ uint32
	}
	ok, _, _ := queryJob.Call(uintptr(j.handle), windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info), 0)
	return ok == 0 || info.active == 0
}

// kill ends all processes, with the exit code that SIGKILL has elsewhere.
func (j job) kill() { windows.TerminateJobObject(j.handle, Signalled+uint32(windows.SIGKILL)) }

func (j job) close() { windows.CloseHandle(j.handle) }
