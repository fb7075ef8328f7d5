import{a as o}from"./chunk-AR3RSJVG.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{o as letEditorsKill};
