import{t as o}from"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{o as removeFlags};
