import{a as o}from"./chunk-LFCEAGUT.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{o as letEditorsKill};
