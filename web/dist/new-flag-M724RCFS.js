import{a as o,b as r,c as m,d as p}from"./chunk-5Y6Z4YNC.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
