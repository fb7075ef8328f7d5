import{Ib as o}from"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{o as Flag};
