package stuck

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// AddFailedFiles adds advice for each workflow and folder with files in "error" that no other finding names.
func (f *Findings) AddFailedFiles(sources []notices.Source, cluster shell.Target) {
	for _, s := range sumFailedFiles(sources) {
		f.Advice = append(f.Advice, failedFiles(s).Finding(cluster))
	}
}

// sumFailedFiles returns the sources that have failed files. It joins those that differ only in their patterns.
func sumFailedFiles(sources []notices.Source) (sums []notices.Source) {
	indexOf := map[[2]string]int{}
	for _, s := range sources {
		if s.FailedFiles.Count <= 0 {
			continue
		}

		key := [2]string{s.Workflow, s.Folder}
		i, isListed := indexOf[key]
		if !isListed {
			indexOf[key] = len(sums)
			sums = append(sums, s)
			continue
		}

		sum := &sums[i].FailedFiles
		sum.Count += s.FailedFiles.Count
		if s.FailedFiles.Entered.After(sum.Entered) {
			sum.Newest = s.FailedFiles.Newest
			sum.Entered = s.FailedFiles.Entered
		}
	}
	return sums
}

// failedFiles describes the newest failed file of a folder, and counts the others. Its message is not in flight, so a
// cancel would be refused, and its record may have been evicted.
func failedFiles(s notices.Source) *finding.Draft {
	files := s.FailedFiles
	folder := s.Folder
	path := errorPath(files.Newest, s.Workflow)

	d := finding.Describe(admin.AdviceUnfinished, s.Workflow+" has failed files in "+folder,
		"The workflow %.64q has moved a file to its error folder.", s.Workflow).
		Explain("Its id is %.300q, and it is kept in %q as %q.", files.Newest, folder, path)
	d.If(files.Count > 1).Explain("It is the newest of %d such files within a week.", files.Count)

	return d.Remedy("Read its error, which the service's log has too.").
		RunFor("messages show", files.Newest, s.Workflow).
		Remedy("Fix the cause, and retry it. Edit a wrong file in place, and move no row that is done.").
		RunFor("messages retry", files.Newest, s.Workflow).
		Remedy(`If the cluster has forgotten the message, move the file to the folder "in" instead.`).
		Risk("The effects and rows that were done run again.").
		Remedy("If the file is not needed, remove it, which ends this advice.").
		LinkMessage(files.Newest, s.Workflow)
}
