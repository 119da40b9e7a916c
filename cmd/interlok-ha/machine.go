package main

import (
	"context"
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/doctor"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/clone"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// statusTimeout limits the wait for an instance that is frozen.
const statusTimeout = 5 * time.Second

// inspectMachine gathers what `config check` and `doctor` know about this machine: its service, its instance, the
// answer of the witness database unless offline is true, and the results of the checks that `run` makes at its start.
func (a *app) inspectMachine(
	ctx context.Context, s *config.Settings, file string, hasSets, offline bool,
) (p doctor.Machine, err error) {
	p = doctor.Machine{File: file, Version: readBuild(debug.ReadBuildInfo()).Version}

	// If a service of the package reads this file, its ARGS may add settings. So the settings with which that service
	// starts are examined, unless the user has passed some with --set.
	unit := setup.ServiceOf(file)
	if sameFile(file, systemFile) {
		unit = setup.Service
	}
	if unit != "" {
		p.Service = setup.ServiceProperties(ctx, unit)
		var its *config.Settings
		its, p.Command = serviceSettings(ctx, unit)
		if its != nil && !hasSets {
			s = its
		}
	}

	p.Settings = s
	p.Target = shell.TargetOf(s.Cluster, file)
	if found := clone.Here().Check(s.KeyFile()); found != nil {
		return p, config.Faults{{Place: found.Place, Wrong: found.Wrong, Instead: found.Instead}}
	}

	var aboutWitness []setting.Warning
	if s.Election.Witness != "" {
		if p.Witness, aboutWitness, err = inspectWitness(ctx, s, offline); err != nil {
			return p, err
		}
	}

	a.askInstance(ctx, &p)
	p.LocateScripts()
	p.Warnings = slices.Concat(instance.CheckHere(s), aboutWitness, checkUnits(ctx, s), workRefusals(ctx, p))
	if !p.BypassesService() {
		p.Warnings = append(p.Warnings, checkRightToAddresses(ctx, s, file)...)
	}
	return p, nil
}

// askInstance adds to p the status and the members of the instance that runs with its settings, if one does.
func (a *app) askInstance(ctx context.Context, p *doctor.Machine) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	found, err := a.findWith(a.clientRoot(), p.Settings)
	p.StatusError = err
	if len(found) != 1 {
		return
	}

	client := adminclient.New(found[0].Path)
	status, err := client.Status(ctx)
	p.StatusError = err
	if err == nil {
		p.Status = &status
		list, _ := client.Members(ctx) // the checks do without the members
		p.Members = list.Members
	}
}

// workRefusals returns why the instance would refuse its command, its units or its cgroup.
func workRefusals(ctx context.Context, p doctor.Machine) []setting.Warning {
	key := "failover.workload.unit"
	if len(p.Settings.Units) == 0 {
		key = "failover.workload.cgroup"

		// A running instance has had the permission that this user may lack.
		if p.Status != nil && os.Geteuid() != 0 {
			return nil
		}
	}

	_, err := checkWork(ctx, p.Settings, p.Command, foreseeCgroup)
	if err == nil {
		return nil
	}

	refusal := setting.Refusal(key, err)
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Mend != "" {
		refusal.Text += "; " + e.Mend
	}
	return []setting.Warning{refusal}
}
