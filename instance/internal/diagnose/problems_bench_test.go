package diagnose

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// BenchmarkManyProblems measures a periodic search and a status, while each of many workflows has a problem.
func BenchmarkManyProblems(b *testing.B) {
	for _, count := range []int{100, 1000, 10_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			f := well()
			for i := range count {
				f.Workflows = append(f.Workflows, admin.Finding{Code: admin.ProblemInFlight, Of: fmt.Sprint("w", i)})
			}
			f.Lasting = f.Workflows

			ages := Ages{}
			for b.Loop() {
				ages.Lasting(f)
				f.Status()
			}
		})
	}
}
