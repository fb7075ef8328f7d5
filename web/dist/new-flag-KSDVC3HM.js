import{a as o,b as r,c as m,d as p}from"./chunk-OLAFOZCQ.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
