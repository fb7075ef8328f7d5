import{a as o,b as r,c as m,d as p}from"./chunk-IQ5SH5TD.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
