import{t as o}from"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{o as removeFlags};
